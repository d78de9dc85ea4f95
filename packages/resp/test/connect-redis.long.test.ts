// The suite that the authors of connect-redis publish with it, as it is: sessions of Express, kept by a client of
// Redis. `vitest.config.ts` gives it this store in place of the Redis that it would start.
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'

const main = createRequire(import.meta.url).resolve('connect-redis')
await import(join(dirname(main), '..', 'index_test.ts'))
