// The page of a package: its README, with links that work in the site and links to its reference.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { packagesPath, unscoped } from './packages.mjs'

/** @param {import('./packages.mjs').Package} owner */
export function packagePage({ folder, description, keywords, entryPoints }) {
  const links = entryPoints.map(
    ({ name }, index) =>
      `<a href="/api/${unscoped(name)}/">${index === 0 ? 'API reference' : unscoped(name)}</a>`,
  )
  const body = readFileSync(join(packagesPath, folder, 'README.md'), 'utf8')
    .replace(/^# .*\n/, `$&\n<p class="api-links">${links.join(' ')}</p>\n`)
    .replaceAll('../../docs/reference/store-options.md#api-reference', `/api/${folder}/`)
    .replaceAll('](../../docs/', '](../')
    .replaceAll(/\]\(\.\.\/([a-z-]+)\/README\.md/g, '](./$1.md')
    .replaceAll(/(!\[[^\]]*\])\(([a-z-]+\.svg)\)/g, `$1(../../../packages/${folder}/$2)`)
    .replaceAll(/(?<!!)\[([^\]]+)\]\((?:\.\.\/[a-z-]+\/)?src\/[^)]*\)/g, '$1')
  return `---\ndescription: ${JSON.stringify(description)}\nkeywords: ${JSON.stringify(keywords)}\n---\n\n${body}`
}
