// Lets Node load the sources. Vitest leaves this module to Node too, so it runs once in each worker.
import { register } from 'node:module'

register('./type-stripping-hooks.mjs', import.meta.url)
