<script lang="ts"></script>

<svelte:head><title>Page not found · Coffer</title></svelte:head>

<h1>Page <b>not found</b>.</h1>
<section class="part">
  <p>The link may be incomplete or out of date.</p>
  <a class="button" href="#/">Go to the home page</a>
</section>
