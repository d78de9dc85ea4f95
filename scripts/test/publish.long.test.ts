// Publishing to a mock registry on loopback: a repeated run continues where a failed run stopped.
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { loopbackRegistry } from '../packaging/loopback-registry.mjs'
import { emptyProject } from '../packaging/newcomer-commands.mjs'
import { tarballOf } from '../packaging/pack.mjs'

it('publish starts with dependencies, skips existing versions, stops at a failure, and continues in the next run', async () => {
  const work = mkdtempSync(join(tmpdir(), 'quorate-publish-'))
  const published = new Map([
    ['@quorate/a', ['0.9.0', '1.0.0']],
    ['@quorate/b', ['0.9.0']],
  ])
  const uploads: string[] = []
  let refused: string | undefined = '@quorate/c'
  let scanned: string | undefined = undefined
  const server = createServer((request, response) => {
    const name = decodeURIComponent(String(request.url).slice(1))
    const known = published.get(name) ?? []
    request.resume().on('end', () => {
      if (request.method === 'GET') {
        const versions = Object.fromEntries(known.map((version) => [version, { name, version }]))
        const document = { name, versions, 'dist-tags': { latest: known.at(-1) } }
        response.writeHead(known.length > 0 ? 200 : 404).end(JSON.stringify(document))
        return
      }
      uploads.push(name)
      if (name === scanned) {
        const error = 'Cannot publish over previously staged version "1.0.0".'
        response
          .writeHead(409, { 'content-type': 'application/json' })
          .end(JSON.stringify({ error }))
        return
      }
      if (name !== refused) published.set(name, [...known, '1.0.0'])
      response.writeHead(name === refused ? 403 : 201).end('{}')
    })
  })
  onTestFinished(() => {
    server.close().closeAllConnections()
    rmSync(work, { recursive: true })
  })
  const registry = await loopbackRegistry(server, join(work, 'home'))

  const cwd = emptyProject(join(work, 'packed'))
  mkdirSync(join(cwd, 'package'))
  const packages = ['a', 'b', 'c'].map((letter) => {
    const dependencies = letter === 'c' ? { '@quorate/b': 'workspace:^' } : {}
    const manifest = { name: `@quorate/${letter}`, version: '1.0.0', dependencies }
    writeFileSync(join(cwd, 'package/package.json'), JSON.stringify(manifest))
    execFileSync('tar', ['-czf', tarballOf(manifest.name), 'package'], { cwd })
    return { name: manifest.name, manifest }
  })
  const publish = (list: typeof packages): Promise<string> => registry.publish(cwd, list)

  await expect(publish(packages.toReversed())).rejects.toThrow('publishing @quorate/c failed')
  refused = undefined
  expect(await publish(packages.slice(1))).toContain('Skipped @quorate/b@1.0.0')
  expect(uploads).toEqual(['@quorate/b', '@quorate/c', '@quorate/c'])

  published.delete((scanned = '@quorate/b'))
  expect(await publish(packages.slice(1))).toMatch(/b@1.0.0, which npm has received[^]*c@1.0.0/)
})
