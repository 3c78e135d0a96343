<script lang="ts">
// What a new loan returns automatically. An unsigned loan always returns its collateral, and the payee of an invoice gets no overpayment.
interface Props {
  symbol: string
  unsigned: boolean
  invoice: boolean
  autoReturn: boolean
  returnOverpayment: boolean
}
let { symbol, unsigned, invoice, autoReturn = $bindable(), returnOverpayment = $bindable() }: Props = $props()
</script>

<details class="more" hidden={unsigned && invoice}>
  <summary>Repayment options</summary>
  {#if !unsigned}
    <label class="option"><input type="checkbox" bind:checked={autoReturn}> Return my {symbol} automatically after I repay</label>
  {/if}
  {#if (unsigned || autoReturn) && !invoice}
    <label class="option">
      <input type="checkbox" bind:checked={returnOverpayment}>
      Send any overpayment to the address that receives the loan
    </label>
  {/if}
</details>
