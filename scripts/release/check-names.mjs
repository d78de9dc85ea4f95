// `npm run check-names`: fails unless the scope and every package name are free in the registry, or belong to the
// account that npm is logged in with. It changes nothing.
import { fileURLToPath } from 'node:url'
import { allPackages, registryName } from '../packaging/workspace.mjs'
import { askRegistry } from './registry.mjs'
import { main } from '../setup.mjs'

/**
 * The accounts that own a scope or a package, or `undefined` if the name is free.
 * @param {string} name such as `@quorate` or `@quorate/ring`
 * @returns {string[] | undefined}
 */
function ownersOf(name) {
  if (/^@[^/]+$/.test(name)) {
    // For a scope of others, the list may be empty.
    const members = askRegistry(['org', 'ls', name.slice(1)], '.')
    return members === undefined ? undefined : Object.keys(members ?? {})
  }
  const maintainers = askRegistry(['view', name, 'maintainers'], '.')
  if (maintainers === undefined) return undefined
  // npm prints either `NAME <EMAIL>` or an object.
  return [maintainers ?? []].flat(2).map((one) => one.name ?? one.split(' ')[0])
}

/**
 * @param {readonly string[]} names of packages, whose scopes are also checked
 * @throws if a name belongs to others, or npm is not logged in
 */
export function checkNames(names) {
  const account = askRegistry(['whoami'], '.')
  const scopes = new Set(names.flatMap((name) => /^@[^/]+/.exec(name) ?? []))
  const taken = []
  for (const name of [...scopes, ...names]) {
    const owners = ownersOf(name)
    if (owners === undefined) console.log(`${name} is free`)
    else if (owners.includes(account)) console.log(`${name} belongs to ${account}`)
    else taken.push(`${name} belongs to ${owners.join(', ') || 'others'}, not to ${account}`)
  }
  if (taken.length > 0)
    throw new Error(`${taken.join('\n')}\nLog in as an owner, or choose other names.`)
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  await main(() => checkNames(allPackages().map(({ name }) => registryName(name))))
