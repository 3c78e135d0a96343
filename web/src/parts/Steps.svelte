<script lang="ts">
// What happens after the borrow form is submitted.
import type { Pool } from 'coffer-sdk'
import { ticker } from '../lib/format.ts'

const { give, take, returning, unsigned }: { give: Pool; take: Pool; returning: boolean; unsigned: boolean } = $props()
</script>

<details class="more">
  <summary>How it works</summary>
  <ol class="line">
    <li class="now">
      <span>now</span>
      {#if unsigned}
        <div><b>Open the loan and save its receipt</b><small>Any wallet that can send and receive will do.</small></div>
      {:else}
        <div><b>Review and sign the loan</b><small>Signing does not move any funds.</small></div>
      {/if}
    </li>
    <li class="next">
      <span>then</span>
      <div>Send your {ticker(give)}<small>It earns interest in the pool and can be lent to others, which can delay its return.</small></div>
    </li>
    <li class="next">
      <span></span>
      <div>
        Coffer sends your {ticker(take)} once the deposit is final<small>If the loan is not granted, your collateral is returned.</small>
      </div>
    </li>
    <li class="next">
      <span>later</span>
      <div>
        Repay, and
        {returning ? `your ${ticker(give)} is returned automatically` : `sign a request to withdraw your ${ticker(give)}`}
      </div>
    </li>
  </ol>
</details>
