// Rewrites the installation instructions of a page for a tarball that goes to a registry. The repository's pages install from a clone.
import { pnpmAdd, registryName, withDependencies } from './workspace.mjs'

/** These pages are about the repository itself. */
const ABOUT_REPOSITORY = /^(?:CHANGELOG|CONTRIBUTING|scripts\/|docs\/adr\/)/
const FROM_CLONE =
  /npm run pack|npm registry yet|path\/to\/(?:quorate|this)|packed\/|(?:from|in) a \[clone/

/**
 * What to install from a registry in place of `npm run pack -- NAMES`. It includes the dependencies that
 * the page imports, because pnpm lets a program import only what its project names.
 * @param {string} names
 * @param {string} page
 */
function installed(names, page) {
  const named = names.split(' ')
  return withDependencies(named)
    .filter(({ folder, name }) => named.includes(folder) || new RegExp(`'${name}['/]`).test(page))
    .map(({ name }) => (registryName(name) === name ? name : `${name}@npm:${registryName(name)}`))
    .join(' ')
}

/**
 * @param {string} path of the page in the repository
 * @param {string} page
 * @throws if the result would still install from a clone, since a published version cannot be corrected
 */
export function registryPage(path, page) {
  if (ABOUT_REPOSITORY.test(path)) return page
  const install = (/** @type {string} */ names) => `npm install ${installed(names, page)}`
  const text = page
    // The install page.
    .replace(/^## From a clone$[\s\S]*?(?=^## From a registry$)/m, '')
    .replaceAll(
      /(?<=install\.md#)(?:single-packages|from-git|from-packed-files|a-new-service)/g,
      'from-a-registry',
    )
    // The READMEs of packages.
    .replace(/npm run pack -- create-quorate\n[\s\S]*?```sh\n/, 'npm create quorate notes\n')
    .replace(
      /npm run pack -- (.+)\n```\n\nRun this in a \[clone\].*/,
      (_, names) =>
        `${install(names)}\n\`\`\`\n\nWith pnpm, replace \`npm install\` with \`${pnpmAdd(withDependencies(names.split(' ')))}\`.`,
    )
    // Guides.
    .replace(
      /In a clone, (`npm run pack .+?`) prints the install command for your project/,
      'Install with $1',
    )
    .replace(/Quorate is \[installed from a clone\].*\n\n(```sh\n)\(cd .*\n/, '$1')
    .replace(/with the clone and \[its packed files\]\(.*?\)/, 'with a copy of that folder')
    .replace(/(?<=--global .*)\.\/packed\/quorate\.tgz/, registryName('quorate'))
    .replace(/npm install \S+\/packed\/quorate\.tgz/, () => install('quorate'))
    .replaceAll(/npm run pack -- ([\w -]+)(?=`)/g, (_, names) => install(names))
  // The image is built from the repository.
  const left = text
    .split('\n\n')
    .find((part) => FROM_CLONE.test(part) && !part.includes('deploy/docker'))
  if (left !== undefined)
    throw new Error(
      `${path} installs from a clone; reword it, or add a rule to scripts/packaging/registry-pages.mjs:\n${left}`,
    )
  return text
}
