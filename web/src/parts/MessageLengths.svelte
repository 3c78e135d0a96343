<script lang="ts">
// What a wallet must be able to sign to get a deposit back. The figures are those of client.MessageLengths, which a Go test measures.
const { open }: { open: boolean } = $props()
</script>

<details class="small" {open}>
  <summary>Some hardware wallets cannot sign a withdrawal</summary>
  <p>
    Your wallet signs messages of about 250 to 350 bytes to open an account, 350 to 500 to borrow or withdraw, and 550 to 800 to open a
    loan. Coldcard signs at most 330 bytes, so it can never withdraw. Trezor and BitBox cannot sign for Taproot addresses. Ledger’s Bitcoin
    app shows only a hash of a message above 640 bytes.
  </p>
</details>

<style>
details {
  margin-block: var(--s2);
}
</style>
