<script lang="ts">
// A term that shows its definition when clicked.
const { name }: { name: keyof typeof terms } = $props()
const terms = {
  'Health factor':
    'The value of your collateral, weighted by its liquidation threshold, divided by the value of your debt. Below 1, you can be liquidated.',
  Collateral:
    'The assets that back your debt. They are supplied to the pool, where they earn interest and can be lent to others. They can be liquidated if your health factor falls below 1.',
  'Loan to value':
    'Your debt as a percentage of the value of your collateral (LTV). You can borrow up to the maximum. Price changes and interest can push it higher.',
}
</script>

<details>
  <summary>{name}</summary>
  <p class="small">{terms[name]}</p>
</details>
