// `npm run docs`: builds the API reference and the site, unless their sources are unchanged.
import { execSync } from 'node:child_process'
import { main, root } from '../scripts/setup.mjs'
import { buildIfChanged } from '../scripts/site-stamp.mjs'

await main(() => {
  buildIfChanged(root, () => {
    for (const step of ['api', 'site'])
      execSync(`npm run --silent ${step} --prefix docs`, { cwd: root, stdio: 'inherit' })
  })
  console.log('The site in docs/.vitepress/dist is up to date')
})
