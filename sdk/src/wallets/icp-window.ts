import { CofferError } from '../codes.js'

const heartbeatMillis = 300

/**
 * Opens a signer's window and makes one JSON-RPC call to it (ICRC-29). Call it directly from a click, or the browser blocks the window.
 * It waits for as long as the window is open, because the user may have to create an identity there.
 */
export async function callInWindow(url: string, method: string, params: Promise<object>): Promise<unknown> {
  const { origin } = new URL(url)
  const popup = window.open(url, '_blank')
  const failure = (why: string, cause?: unknown) => new CofferError('NOT_CONNECTED', why, { cause })
  if (!popup) throw failure('the browser blocked the sign-in window: allow pop-ups for this page and try again')
  const listening = new AbortController()
  let heartbeat: ReturnType<typeof setInterval> | undefined
  try {
    const request = { jsonrpc: '2.0', id: crypto.randomUUID(), method, params: await params }
    return await new Promise((resolve, reject) => {
      let sent = false
      let closed = false
      heartbeat = setInterval(() => {
        // An answer that was posted just before the window closed has one more beat to arrive.
        if (closed) reject(failure('the sign-in window was closed', { code: 4001 }))
        closed = popup.closed
        // The window may be at another origin for a while, and a heartbeat reveals nothing.
        popup.postMessage({ jsonrpc: '2.0', id: crypto.randomUUID(), method: 'icrc29_status' }, '*')
      }, heartbeatMillis)
      const receive = (event: MessageEvent<{ id?: unknown; result?: unknown; error?: { message?: unknown } } | null>): void => {
        if (event.source !== popup || event.origin !== origin || !event.data) return
        const { id, result, error } = event.data
        if (id === request.id && error) reject(failure(`the sign-in failed: ${String(error.message).slice(0, 200)}`, error))
        else if (id === request.id) resolve(result)
        else if (result === 'ready' && !sent) {
          sent = true
          popup.postMessage(request, origin)
        }
      }
      window.addEventListener('message', receive, { signal: listening.signal })
    })
  } finally {
    clearInterval(heartbeat)
    listening.abort()
    popup.close()
  }
}
