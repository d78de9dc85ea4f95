// The example app opens the links that it has stored under earlier releases.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@quorate/test-support/time/eventually'
import { describe, expect, test } from 'vitest'
import { root } from '../../../../../scripts/setup.mjs'
import { Recording, hasXz, times } from './recording.ts'

/** Starts the app. It compiles into its own folder, so a copy runs. */
async function startApp(recording: Recording, data: string) {
  const copy = recording.newPath()
  for (const path of ['src', 'run.mjs', 'package.json'])
    cpSync(join(root, 'apps/example', path), join(copy, 'apps/example', path), { recursive: true })
  for (const path of ['packages', 'apps/example/node_modules'])
    symlinkSync(join(root, path), join(copy, path), 'junction')
  const program = join(copy, 'apps/example/run.mjs')
  const app = spawn(process.execPath, [program, '--port=0', '--data', data])
  // The hosts share the app's output, so `close` also means that no host is left.
  const closed = once(app, 'close')
  recording.own({ close: () => (app.kill(), closed) })
  let output = ''
  for (const stream of [app.stdout, app.stderr]) stream.on('data', (text) => (output += text))
  const origin = await eventually(() => {
    if (app.exitCode !== null) throw new Error(output)
    return /Short links: (\S+)/.exec(output)?.[1]
  })
  const request = (method: string, path: string): Promise<Response> =>
    fetch(`${origin}${path}`, { method, redirect: 'manual' })
  return {
    json: async (path: string): Promise<unknown> => (await request('GET', path)).json(),
    async post(path: string, status = 204): Promise<void> {
      const response = await request('POST', path)
      expect(response.status, `${path}: ${await response.text()}`).toBe(status)
    },
    async expectLinks(count: number, target: string): Promise<void> {
      for (let n = 0; n < count; n++) {
        await this.post(`/links?name=link-${n}&url=https://example.com/other`, 409)
        const { headers } = await request('GET', `/go/link-${n}`)
        expect(headers.get('location')).toBe(`https://example.com/${target}${n}`)
      }
    },
  }
}

describe.skipIf(!hasXz)('the example app', () => {
  test('keeps the links of 0.4.0', async () => {
    const recording = await Recording.unpack('0.4.0', ['example'])
    const app = await startApp(recording, recording.path('example'))
    expect(await app.json('/links')).toEqual(
      expect.arrayContaining([expect.objectContaining({ name: 'link-7' })]),
    )
    await app.expectLinks(20, '')
  })

  test('keeps the links of 0.5.0, which had swapped to Paxos', async () => {
    const recording = await Recording.unpack('0.5.0-example')
    const app = await startApp(recording, recording.path())
    await app.expectLinks(40, 'make/')
    for (const path of ['/swap?consensus=raft', '/kill/a', '/restart/a']) await app.post(path)
    expect(await app.json('/links')).not.toHaveLength(0)
  })

  test('keeps the links, the added host and the doubled shards of 0.6.0', async () => {
    const recording = await Recording.unpack('0.6.0-example')
    const app = await startApp(recording, recording.path())
    const links = await times(60, (n) => {
      const link = { name: `link-${n}`, url: `https://example.com/make/${n}`, clicks: 1 }
      return expect.objectContaining(link) as unknown
    })
    expect(await app.json('/links')).toEqual(expect.arrayContaining(links))
    const { hosts, shards } = (await app.json('/picture')) as {
      hosts: { id: string }[]
      shards: []
    }
    expect([hosts.map(({ id }) => id).join(), shards.length]).toEqual(['a,b,c,d,e', 16])
    await app.expectLinks(60, 'make/')
    const changes = ['/kill/e', '/restart/e', '/reshard?shards=8', '/swap?consensus=paxos']
    for (const path of [...changes, '/remove/e']) await app.post(path)
    await app.expectLinks(8, 'make/')
  })
})
