<script lang="ts">
// Subscribes to a hosted notifier. It stands beside addresses, so none of the notifier's own text is shown.
const { notifier, account, main }: { notifier: string; account: string; main: boolean } = $props()

const unavailable = 'The notifier is unavailable. Try again later.'
const answers = new Map([
  ['OK', 'Check your inbox. Warnings begin once you confirm.'],
  ['MALFORMED', 'Check the email address.'],
  ['NOT_OPEN', 'There is no open loan to watch.'],
  ['TOO_OFTEN', 'Too many requests. Try again in an hour.'],
  ['ALREADY_SENT', 'Open the link in your latest confirmation email, and enter this ID there:'],
  ['FULL', 'The notifier is full, so it cannot warn you about this loan.'],
  ['NO_DEBT', 'The notifier has room only for loans with debt. Subscribe once yours is paid out.'],
])

let email = $state('')
let sending = $state(false)
let code = $state('')

const call = async (path: string, options: RequestInit = {}) =>
  (await fetch(`${notifier}/v1/${path}`, { ...options, signal: AbortSignal.timeout(45_000) })).json()

async function channels() {
  const offered = await call('channels')
  const bot = typeof offered.telegram === 'string' && /^\w{5,32}$/.test(offered.telegram) ? offered.telegram : ''
  if (!bot && !offered.email) throw new Error(unavailable)
  return { bot, email: offered.email }
}

async function subscribe(event: SubmitEvent) {
  event.preventDefault()
  sending = true
  code = ''
  const answer = await call('email', { method: 'POST', body: new URLSearchParams({ account, email }) }).catch(() => undefined)
  code = answer?.code || 'UNAVAILABLE'
  sending = false
}
</script>

{#await channels() then offered}
  {#if offered.bot}
    <p class="does">
      <a
        class={['button', { main: main && !offered.email }]}
        href="https://t.me/{offered.bot}?start={account}"
        target="_blank"
        rel="noreferrer"
        >Warn me on Telegram</a
      >
    </p>
  {/if}
  {#if offered.email}
    <form class="does" onsubmit={subscribe}>
      <input
        type="email"
        required
        autocomplete="email"
        aria-label="Email address"
        placeholder="Email address"
        style:flex="1 1 10rem"
        bind:value={email}
      >
      <button type="submit" class={{ main }} disabled={sending}>Warn me by email</button>
    </form>
  {/if}
  {#if code}
    <p class="says anywhere" role="status">{answers.get(code) ?? unavailable} {code === 'ALREADY_SENT' ? account : ''}</p>
  {/if}
  <p class="small">The notifier's operator can link your contact to this loan.</p>
{:catch}
  <p class="says" role="status">{unavailable}</p>
{/await}
