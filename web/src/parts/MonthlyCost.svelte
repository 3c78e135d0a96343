<script lang="ts">
// One line with a debt's monthly interest and its rate.
import { costOf, type Debt } from '../lib/cost.ts'
import { coins, percent } from '../lib/format.ts'

const { debt }: { debt: Debt } = $props()
const cost = $derived(costOf(debt))
</script>

<div>
  <strong>{coins(cost.monthly, debt.pool, 'up')}</strong> monthly interest
  <small>{percent(cost.rate, 'up')} {debt.fixedRateBps ? 'a year, fixed' : 'APY, variable'}</small>
</div>
