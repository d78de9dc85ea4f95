// The publishing rehearsal reaches only its own server, whatever the user's settings or a manifest say.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { loopbackRegistry } from '../packaging/loopback-registry.mjs'

function mockRegistry(methods: unknown[]): Server {
  const server = createServer((request, response) => {
    methods.push(request.method)
    request
      .resume()
      .on('end', () => response.writeHead(request.method === 'PUT' ? 201 : 404).end('{}'))
  })
  onTestFinished(() => server.close().closeAllConnections())
  return server
}

function packed(cwd: string, publishConfig: object): { name: string; manifest: object }[] {
  mkdirSync(join(cwd, 'package'), { recursive: true })
  const manifest = { name: '@quorate/example', version: '1.0.0', publishConfig }
  writeFileSync(join(cwd, 'package/package.json'), JSON.stringify(manifest))
  execFileSync('tar', ['-czf', 'quorate-example.tgz', 'package'], { cwd })
  return [{ name: manifest.name, manifest }]
}

it('ignores registries in the environment and .npmrc, and refuses those in publishConfig', async () => {
  const work = mkdtempSync(join(tmpdir(), 'quorate-registry-'))
  onTestFinished(() => {
    vi.unstubAllEnvs()
    rmSync(work, { recursive: true })
  })
  const requests = { own: [], other: [] }
  const other = mockRegistry(requests.other)
  await once(other.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(other.address() as AddressInfo).port}/`
  const keys = ['registry', '@quorate:registry', 'proxy']
  for (const key of keys) vi.stubEnv(`npm_config_${key}`, url)
  writeFileSync(join(work, 'package.json'), '{"workspaces":["*"]}')
  writeFileSync(join(work, '.npmrc'), keys.map((key) => `${key}=${url}\n`).join(''))

  const registry = await loopbackRegistry(mockRegistry(requests.own), join(work, 'home'))
  await registry.publish(work, packed(work, { access: 'public', provenance: true }))
  for (const key of keys)
    await expect(registry.publish(work, packed(work, { [key]: url }))).rejects.toThrow(
      `remove publishConfig.${key}`,
    )
  expect(requests.own).toContain('PUT')
  expect(requests.other).toEqual([])
}, 60_000)
