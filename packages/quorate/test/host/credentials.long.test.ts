// The ports of a host on a network address, and its first administrator.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { silentLogger } from '@quorate/core'
import { freePorts } from '@quorate/test-support/system/free-port'
import { LACKS_NETWORK, NETWORK_ADDRESS } from '@quorate/test-support/system/network-address'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { Command } from 'commander'
import { describe, expect, it } from 'vitest'
import { runHost } from '../../src/cli/host/run-host.ts'
import { servedHost, withServe } from '../../src/cli/host/serve.ts'
import type { NodeOptions } from '../../src/config/host-options.ts'
import type { Environment } from '../../src/config/resolve.ts'
import { credentialsOf, resolveSettings } from '../../src/config/resolve.ts'
import type { StoreOptions } from '../../src/host/options.ts'
import { connect, connectStore, openStore } from '../../src/index.ts'
import { hashPassword } from '../../src/server/auth/passwords.ts'

const SECRET = 'a-secret-of-16-bytes'
const PASSWORD = 'first-password'
const EVERYWHERE = { shards: 1, bind: '0.0.0.0', clients: 0, http: true } as const

async function open(options: StoreOptions, directory = temporaryDirectory()) {
  const store = directory.own(await openStore({ data: directory.path, shards: 1, ...options }))
  await store.ready()
  return store
}

async function serve(environment: Environment) {
  const directory = temporaryDirectory()
  const command = withServe(new Command('serve')).exitOverride()
  const flags = '--bind 0.0.0.0 --shards 1 --peer-port 0 --client-port 0'.split(' ')
  command.parse([...flags, '--data', directory.path], { from: 'user' })
  await resolveSettings(command, undefined, environment)
  const options = { ...servedHost(command.opts<NodeOptions>()), ...credentialsOf(environment) }
  return directory.own(await runHost(options, silentLogger))
}

/** The address of a host's client port on the network. */
function remote({ clientAddress = '' }: { readonly clientAddress?: string | undefined }): string {
  return `ws://${NETWORK_ADDRESS}:${new URL(clientAddress).port}`
}

async function statusOf(address: string, path: string, password?: string): Promise<number> {
  const headers = password ? { authorization: `Basic ${btoa(`root:${password}`)}` } : {}
  const response = await fetch(new URL(path, address.replace('ws', 'http')), { headers })
  await response.arrayBuffer()
  return response.status
}

// These tests need a network interface.
describe.skipIf(LACKS_NETWORK)('a client port on a network address', () => {
  it('answers only probes until a user exists, and logs the remedy', async () => {
    const alarms: unknown[] = []
    const warn = (fields: object, message: string): void =>
      void ('alarm' in fields && alarms.push(message))
    const logger = { ...silentLogger, warn, child: () => logger }
    const store = await open({ ...EVERYWHERE, adminPassword: undefined, host: { logger } })
    const address = remote(store)
    const paths = ['/livez', '/readyz?joined', '/v1/kv/card', '/metrics', '/api/hosts', '/']
    const statuses = await Promise.all(paths.map((path) => statusOf(address, path)))
    expect(statuses).toEqual([200, 200, 403, 403, 403, 403])
    const remedy = expect.stringMatching(/adminPassword.*insecure: true/) as string
    const refusal = { code: 'UNAUTHORIZED', message: remedy }
    await expect(connect(address)).rejects.toMatchObject(refusal)
    await expect(connectStore('notes', address)).rejects.toMatchObject(refusal)
    expect(await statusOf(address, '/v1/kv/card', PASSWORD)).toBe(503)
    await expect.poll(() => alarms).toContainEqual(remedy)

    await using local = await connect(store.clientAddress ?? '')
    const password = await hashPassword(PASSWORD)
    await local.admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
    expect(await statusOf(address, '/v1/kv/card')).toBe(401)
    expect(await statusOf(address, '/v1/kv/card', PASSWORD)).toBe(404)
    await store.kv.admin.changeUsers({ type: 'turn-off' })
    expect(await statusOf(address, '/v1/kv/card')).toBe(403)
  })

  it('admits no host without credentials, although the peers have a secret', async () => {
    const [port] = await freePorts(1)
    const peers = { a: `ws://127.0.0.1:${port}` }
    const store = await open({ ...EVERYWHERE, http: false, id: 'a', peers, secret: SECRET })
    expect(await statusOf(remote(store), '/api/hosts')).toBe(403)
  })

  it('serves every client with insecure', async () => {
    expect(await statusOf(remote(await open({ ...EVERYWHERE, insecure: true })), '/metrics')).toBe(
      200,
    )
    const host = await serve({ QUORATE_INSECURE: 'true' })
    expect(await statusOf(remote(host), '/v1/kv/card')).toBe(404)
  })

  it('needs a sign-in with the variables of the image, or with files', async () => {
    const file = join(temporaryDirectory().path, 'password')
    await writeFile(file, `${PASSWORD}\n`)
    for (const admin of [
      { QUORATE_ADMIN_PASSWORD: PASSWORD },
      { QUORATE_ADMIN_PASSWORD_FILE: file },
    ]) {
      const address = remote(await serve({ QUORATE_SECRET: SECRET, ...admin }))
      await expect.poll(() => statusOf(address, '/readyz')).toBe(200)
      expect(await statusOf(address, '/v1/kv/card')).toBe(401)
      expect(await statusOf(address, '/v1/kv/card', PASSWORD)).toBe(404)
    }
  })
})

it('serve refuses a peer port on all addresses if the variables are empty, and names its flags', async () => {
  await expect(serve({ QUORATE_SECRET: ' ', QUORATE_INSECURE: '' })).rejects.toMatchObject({
    code: 'INVALID_OPTIONS',
    message: expect.stringMatching(/--secret-file.*QUORATE_INSECURE=true/) as string,
  })
})

it('openStore refuses an empty admin password, and tls beside an unprotected transport', async () => {
  await expect(open({ adminPassword: '' })).rejects.toThrow('at least 8 characters')
  await expect(open({ adminPassword: String(undefined) })).rejects.toThrow('set its variable')
  const tls = { caFile: 'ca.crt', certFile: 'a.crt', keyFile: 'a.key' }
  const transport = { start() {}, send() {} }
  const options = { id: 'a', peers: { a: 'tcp://10.0.0.1:7001' }, tls, transport }
  await expect(open(options as never)).rejects.toThrow('tls does not protect the given transport')
})

it('a restart neither resets nor revives the first administrator', async () => {
  const directory = temporaryDirectory()
  const options = { clients: 0, http: true, adminPassword: PASSWORD }
  let store = await open(options, directory)
  const restart = async (): Promise<void> => {
    await store.close()
    store = await open(options, directory)
  }
  const names = async () => (await store.kv.admin.users()).map(({ name }) => name)
  expect(await names()).toEqual(['root'])

  const password = await hashPassword('second-password')
  await store.kv.admin.changeUsers({ type: 'password', name: 'root', password })
  await restart()
  expect(await statusOf(store.clientAddress ?? '', '/metrics', PASSWORD)).toBe(401)
  expect(await statusOf(store.clientAddress ?? '', '/metrics', 'second-password')).toBe(200)

  await store.kv.admin.changeUsers({ type: 'add', name: 'ada', admin: true, password })
  await store.kv.admin.changeUsers({ type: 'remove', name: 'root' })
  await restart()
  expect(await names()).toEqual(['ada'])

  await store.kv.admin.changeUsers({ type: 'turn-off' })
  await restart()
  expect(await names()).toEqual([])
})
