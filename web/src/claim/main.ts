import { mount } from 'svelte'
import Claims from './Claims.svelte'
import '../app.css'

const target = document.getElementById('app')
if (target) mount(Claims, { target })
