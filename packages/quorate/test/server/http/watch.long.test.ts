// A watch over HTTP, of keys in one shard: every change once, also for a client that comes back with the last id that it saw.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { QuorateError } from '@quorate/core'
import { freePort } from '@quorate/test-support/system/free-port'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { SignIn } from '../../../src/server/auth/sign-in.ts'
import type { Rig } from './rig.ts'
import { httpRig } from './rig.ts'

let rig: Rig
beforeAll(async () => {
  rig = await httpRig()
})
afterAll(() => rig.close())

interface Event {
  readonly id: string
  readonly event: string
  readonly data: unknown
}

/** The events of a watch, which ends with the loop over them. */
async function* allEvents(path: string, headers = {}, port = rig.port): AsyncGenerator<Event> {
  const call = request({ port, host: '127.0.0.1', path, headers, agent: false })
  call.on('error', () => {}).end()
  const [response] = (await once(call, 'response')) as [IncomingMessage]
  expect([response.statusCode, response.headers['content-type']]).toEqual([
    200,
    'text/event-stream',
  ])
  let text = ''
  try {
    for await (const part of response.setEncoding('utf8') as AsyncIterable<string>) {
      const blocks = (text + part).split('\n\n')
      text = blocks.pop() ?? ''
      for (const block of blocks.filter((one) => one !== ':')) {
        const fields = Object.fromEntries(block.split('\n').map((line) => line.split(/: (.*)/s)))
        yield {
          id: fields['id'],
          event: fields['event'],
          data: JSON.parse(fields['data']),
        } as Event
      }
    }
  } finally {
    call.destroy()
  }
}

/** The same without progress events. */
async function* watch(...given: Parameters<typeof allEvents>): AsyncGenerator<Event> {
  for await (const event of allEvents(...given)) if (event.event !== 'progress') yield event
}

it('shows changes under a prefix, and goes on after the last one that was seen', async () => {
  const seen: Event[] = []
  for await (const event of watch('/v1/watch?prefix={w}/')) {
    seen.push(event)
    if (event.event === 'start') {
      await rig.store.kv.put('other', 'x')
      await rig.store.kv.put('{w}/1', 'line\nline')
      await rig.store.kv.delete('{w}/1')
    }
    if (event.event === 'delete') break
  }
  expect(seen.map(({ event, data }) => [event, data])).toEqual([
    ['start', {}],
    ['put', { key: '{w}/1', value: 'line\nline', version: expect.any(Number) as number }],
    ['delete', { key: '{w}/1', version: expect.any(Number) as number }],
  ])
  await rig.store.kv.put('{w}/2', Uint8Array.of(255))
  for await (const { event, data } of watch('/v1/watch?prefix={w}/', {
    'last-event-id': seen[1]?.id,
  })) {
    if (event === 'start') continue
    seen.push({ id: '', event, data })
    if (event === 'put') break
  }
  expect(seen.slice(3)).toMatchObject([
    { event: 'delete', data: { key: '{w}/1' } },
    { event: 'put', data: { key: '{w}/2', value: { base64: '/w==' } } },
  ])
})

it.each(['/v1/watch', '/v1/stores/votes/count?watch'])(
  '%s reports only a temporary error to an EventSource as an event',
  async (path) => {
    onTestFinished(() => void vi.restoreAllMocks())
    vi.spyOn(SignIn.prototype, 'isNeeded', 'get').mockReturnValue(true)
    const signIn = vi.spyOn(SignIn.prototype, 'callerOf')
    const headers = { accept: 'text/event-stream' }
    signIn.mockRejectedValue(new QuorateError('UNAVAILABLE', 'no quorum'))
    const seen: Event[] = []
    for await (const event of watch(path, headers)) seen.push(event)
    expect(seen).toEqual([
      { event: 'failure', data: { code: 'UNAVAILABLE', message: 'no quorum' } },
    ])
    expect((await rig.ask('GET', path)).status).toBe(503)
    expect((await rig.ask('GET', '/v1/kv/k', { headers })).status).toBe(503)
    signIn.mockRejectedValue(new QuorateError('UNAUTHORIZED', 'no'))
    expect((await rig.ask('GET', path, { headers })).status).toBe(403)
  },
)

it('sends heartbeat events on request', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
  const events = watch('/v1/watch?prefix=none/&heartbeat')
  await events.next()
  vi.advanceTimersByTime(5_000)
  expect((await events.next()).value).toEqual({ event: 'heartbeat', data: {} })
  await events.return(undefined)
})

it('answers HEAD with the headers alone', async () => {
  const { status, headers } = await rig.ask('HEAD', '/v1/watch')
  expect([status, headers['content-type']]).toEqual([200, 'text/event-stream'])
})

it('sends initial values without an id before the start event', async () => {
  await rig.store.kv.put('initial/1', 'old')
  const seen: unknown[] = []
  for await (const { event, id } of watch('/v1/watch?prefix=initial/&initial=true')) {
    seen.push(`${event} ${typeof id}`)
    if (event === 'start') await rig.store.kv.delete('initial/1')
    if (event === 'delete') break
  }
  expect(seen).toEqual(['put undefined', 'start string', 'delete string'])
})

it('a quiet watch resumes from its progress event, and an older id gets 410', async () => {
  const path = '/v1/watch?prefix=quiet/'
  const resume = async (id: string): Promise<number> =>
    (await rig.ask('HEAD', path, { headers: { 'last-event-id': id } })).status
  const seen: string[] = []
  for await (const { id, event } of allEvents(path)) {
    if (event === 'start')
      for (let n = 0; n < 10; n++) await rig.store.kv.put('busy', new Uint8Array(600_000))
    seen.push(`${event} ${await resume(id)}`)
    if (seen.at(-1)?.endsWith('200')) break
  }
  expect([seen[0], seen.at(-1)]).toEqual(['start 410', 'progress 200'])
}, 30_000)

const lacksNginx =
  spawnSync('nginx', ['-v']).status !== 0 && process.env['QUORATE_REQUIRE_TOOLS'] !== '1'

// Needs a system package.
it.skipIf(lacksNginx)(
  'events pass a plain proxy_pass (needs the Debian package nginx)',
  async () => {
    const [directory, port] = [await mkdtemp(join(tmpdir(), 'quorate-nginx-')), await freePort()]
    await writeFile(
      join(directory, 'conf'),
      `daemon off;
    master_process off;
    pid pid;
    events {}
    http {
      access_log off;
      client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; scgi_temp_path tmp; uwsgi_temp_path tmp;
      server {
        listen 127.0.0.1:${port};
        location / { proxy_pass http://127.0.0.1:${rig.port}; }
      }
    }`,
    )
    const nginx = spawn('nginx', ['-p', directory, '-c', 'conf', '-e', 'stderr'], {
      stdio: 'inherit',
    })
    onTestFinished(async () => {
      nginx.kill('SIGKILL')
      await rm(directory, { recursive: true })
    })
    await eventuallyPasses(() => fetch(`http://127.0.0.1:${port}/livez`))
    const seen: string[] = []
    for await (const { event } of watch('/v1/watch?prefix=proxied', {}, port)) {
      if (seen.push(event) === 2) break
      await rig.store.kv.put('proxied', '')
    }
    expect(seen).toEqual(['start', 'put'])
  },
)
