// The first release step, against a mock registry on loopback.
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { loopbackRegistry } from '../packaging/loopback-registry.mjs'

const ownedBy = (name: string, ...owners: string[]): object => ({
  name,
  'dist-tags': { latest: '1.0.0' },
  versions: { '1.0.0': { name, version: '1.0.0' } },
  maintainers: owners.map((owner) => ({ name: owner, email: `${owner}@example.com` })),
})

/** Checks names in a registry that responds to each path with a document or an HTTP status. */
async function check(names: string[], paths: Record<string, object | number>): Promise<string> {
  const work = mkdtempSync(join(tmpdir(), 'quorate-names-'))
  const responses: typeof paths = { '-/whoami': { username: 'releaser' }, ...paths }
  const server = createServer(({ url = '' }, response) => {
    const found = responses[decodeURIComponent(url.slice(1))] ?? 404
    if (typeof found === 'number') response.writeHead(found).end('{}')
    else response.end(JSON.stringify(found))
  })
  onTestFinished(() => {
    server.close().closeAllConnections()
    rmSync(work, { recursive: true })
  })
  const registry = await loopbackRegistry(server, join(work, 'home'))
  const script = new URL('../release/check-names.mjs', import.meta.url).href
  const program = `import('${script}').then(({ checkNames }) => checkNames(${JSON.stringify(names)}))`
  return registry.run(work, process.execPath, '--eval', program)
}

it('accepts names that are free or belong to the account', async () => {
  const output = await check(['@quorate/ring', 'create-quorate'], {
    '-/org/quorate/user': { other: 'owner', releaser: 'developer' },
    'create-quorate': ownedBy('create-quorate', 'other', 'releaser'),
  })
  expect(output.trim().split('\n')).toEqual([
    '@quorate belongs to releaser',
    '@quorate/ring is free',
    'create-quorate belongs to releaser',
  ])
})

it('refuses a scope and a package of others, and names both', async () => {
  const result = check(['@quorate/ring', 'create-quorate'], {
    '-/org/quorate/user': {},
    'create-quorate': ownedBy('create-quorate', 'releaser2'),
  })
  await expect(result).rejects.toThrow(
    '@quorate belongs to others, not to releaser\ncreate-quorate belongs to releaser2, not to releaser',
  )
})

it.each([
  ['-/whoami', 401, 'npm whoami failed'],
  ['-/org/quorate/user', 403, 'npm org ls failed'],
])('refuses if %s responds with status %i', async (path, status, message) => {
  await expect(check(['@quorate/ring'], { [path]: status })).rejects.toThrow(message)
})
