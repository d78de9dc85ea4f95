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
    .replaceAll(/!\[([^\]]*)\]\(([a-z-]+\.svg)\)/g, (_, label, file) =>
      diagram(folder, file, label),
    )
    .replaceAll(/(?<!!)\[([^\]]+)\]\((?:\.\.\/[a-z-]+\/)?src\/[^)]*\)/g, '$1')
  return `---\ndescription: ${JSON.stringify(description)}\nkeywords: ${JSON.stringify(keywords)}\n---\n\n${body}`
}

/**
 * An SVG file as a part of the page. It takes the page's colours, so it needs no `<style>`, which Vue refuses in a template.
 * @param {string} folder
 * @param {string} file
 * @param {string} label
 */
function diagram(folder, file, label) {
  const svg = readFileSync(join(packagesPath, folder, file), 'utf8')
    .replace(/<style>.*<\/style>\s*/, '')
    .trim()
  return `<div class="diagram">${svg.replace('<svg ', `<svg aria-label="${label}" `)}</div>`
}
