// The last step of `npm run docs:serve`: serves the built site and prints its address.
import { parseArgs } from 'node:util'
import { main } from '../scripts/setup.mjs'
import { base } from './.vitepress/site/base.mjs'
import { serveSite } from './.vitepress/site/server.mjs'

await main(async () => {
  const { port } = parseArgs({ options: { port: { type: 'string', default: '7200' } } }).values
  if (!/^\d+$/.test(port) || Number(port) > 65_535)
    throw new Error(`--port must be an integer from 0 to 65535, got "${port}"`)
  const { origin } = await serveSite(Number(port))
  console.log(`The documentation is at ${origin}${base} (ctrl-C ends it)`)
})
