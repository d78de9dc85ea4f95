// What outlasts one request over HTTP ends with its sign-in: a watch, and the password in a browser.
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest'
import { accessRule } from '../../../src/server/auth/access.ts'
import { hashPassword } from '../../../src/server/auth/passwords.ts'
import { SignIn } from '../../../src/server/auth/sign-in.ts'
import type { Rig } from './rig.ts'
import { httpRig } from './rig.ts'

const TTL_MS = 200
const authorization = `Basic ${btoa('root:correct horse')}`
let rig: Rig

beforeAll(async () => {
  rig = await httpRig([], undefined, TTL_MS)
  const password = await hashPassword('correct horse')
  await rig.store.kv.admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
})
afterAll(() => rig.close())
afterEach(() => void vi.restoreAllMocks())

it('ends a watch, which continues at its last id', async () => {
  const first = await rig.ask('GET', '/v1/watch', { headers: { authorization } })
  const [, id = ''] = /^id: (\w+)\nevent: start\ndata: {}\n\n$/.exec(first.body.toString()) ?? []
  await rig.store.kv.put('between', 'v')
  const headers = { authorization, 'last-event-id': id }
  await eventuallyPasses(async () => {
    expect((await rig.ask('GET', '/v1/watch', { headers })).body.toString()).toContain('between')
  })
})

it('makes a browser ask for the password again', async () => {
  const nowMs = Date.now()
  const clock = vi.spyOn(Date, 'now').mockReturnValue(nowMs)
  const host = 'localhost:7401'
  const cookie = `theme=dark; quorate-signed-in7401=${nowMs}`
  const ask = async (path: string, headers: object = { cookie }): Promise<unknown[]> => {
    const answer = await rig.ask('HEAD', path, { headers: { authorization, host, ...headers } })
    const { 'www-authenticate': challenge, 'set-cookie': [set] = [] } = answer.headers
    return [answer.status === 401, challenge !== undefined, set?.split(';')[0]]
  }
  expect(await ask('/', {})).toEqual([false, false, `quorate-signed-in7401=${nowMs}`])
  clock.mockReturnValue(nowMs + TTL_MS - 1)
  expect(await ask('/')).toEqual([false, false, undefined])
  expect(await ask('/api/key?key=k')).toEqual([false, false, undefined])
  clock.mockReturnValue(nowMs + TTL_MS)
  expect(await ask('/api/key?key=k')).toEqual([true, false, undefined])
  expect(await ask('/')).toEqual([true, true, 'quorate-signed-in7401='])
  expect(await ask('/v1/kv')).toEqual([false, false, undefined])
  const [isRefused] = await ask('/', { cookie, host: 'localhost:7402' })
  expect(isRefused).toBe(false)
})

it('refuses a request of the console without a password prompt', async () => {
  const headers = { 'quorate-console': 'true' }
  const answer = await rig.ask('HEAD', '/api/console/state', { headers })
  expect([answer.status, answer.headers['www-authenticate']]).toEqual([
    401,
    'Bearer realm="quorate"',
  ])
})

it.each(['/v1/kv', '/metrics'])(
  "%s ignores the browser's password for other pages, except for their links",
  async (path) => {
    const from = (site: string, destination: string) =>
      rig.ask('GET', path, {
        headers: { authorization, 'sec-fetch-site': site, 'sec-fetch-dest': destination },
      })
    const refused = { status: 401, headers: { 'www-authenticate': 'Bearer realm="quorate"' } }
    expect(await from('same-site', 'script')).toMatchObject(refused)
    expect(await from('cross-site', 'iframe')).toMatchObject(refused)
    const served = { status: 200, headers: { 'cross-origin-resource-policy': 'same-origin' } }
    expect(await from('cross-site', 'document')).toMatchObject(served)
    expect(await from('same-origin', 'empty')).toMatchObject(served)
    const proxied = await rig.ask('GET', path, { headers: { authorization: 'Bearer any' } })
    expect(proxied.headers).not.toHaveProperty('cross-origin-resource-policy')
  },
)

it("the browser's certificate signs no other page in, and admits it only to a WebSocket", async () => {
  const socket = {
    authorized: true,
    encrypted: true,
    getPeerCertificate: () => ({ subject: { CN: 'root' } }),
  }
  const signIn = new SignIn({ access: rig.store.kv.access, cluster: 'c' })
  const rule = accessRule({} as never, 'certificate')
  const outcome = async (headers: object): Promise<unknown[]> => {
    const request = { socket, headers: { host: 'db.example', ...headers } } as never
    return [rule.callerOf(request) !== undefined, (await signIn.callerOf(request))?.user]
  }
  expect(await outcome({ origin: 'https://db.example' })).toEqual([true, 'root'])
  expect(await outcome({ origin: 'https://shop.example', upgrade: 'websocket' })).toEqual([
    true,
    undefined,
  ])
  expect(await outcome({ 'sec-fetch-site': 'cross-site' })).toEqual([false, undefined])
})
