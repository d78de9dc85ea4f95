// Settings of a host: which source counts, what is refused and with which words, and that the schema and
// the reference page say the same as the command.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Ajv } from 'ajv'
import { Command } from 'commander'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { NodeOptions } from '../../src/config/host-options.ts'
import { checkName, servedHost, withServe } from '../../src/cli/host/serve.ts'
import { parseConfig } from '../../src/config/config-file.ts'
import { effectiveSettings } from '../../src/config/effective.ts'
import { applySettings, resolveSettings } from '../../src/config/resolve.ts'
import { configSchema } from '../../src/config/schema.ts'
import { settingsOf } from '../../src/config/settings.ts'

const settings = settingsOf(withServe(new Command('serve'))).filter(({ option }) => !option.hidden)
let directory: string

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'quorate-config-'))
})
afterAll(() => rm(directory, { recursive: true, force: true }))

async function resolved(
  text: string | Buffer,
  environment: Record<string, string> = {},
  ...flags: string[]
): Promise<NodeOptions> {
  const file = join(directory, 'quorate.yaml')
  await writeFile(file, text)
  const command = withServe(new Command('serve')).exitOverride()
  command.parse(flags, { from: 'user' })
  await resolveSettings(command, undefined, { QUORATE_CONFIG: file, ...environment })
  return command.opts<NodeOptions>()
}

describe('sources', () => {
  it('count in the documented order: flag, variable, file, default', async () => {
    const file = 'client-port: 1\npeer-port: 1\nshards: 1\n'
    const environment = { QUORATE_CLIENT_PORT: '2', QUORATE_PEER_PORT: '2' }
    expect(await resolved(file, environment, '--client-port', '3')).toMatchObject({
      clientPort: 3,
      peerPort: 2,
      shards: 1,
      replicas: 3,
    })
  })

  it('can set everything that a flag can, and leave defaults alone', async () => {
    const all = await resolved(
      `{"peers": {"b": "ws://10.0.0.2:7501", "c": "ws://10.0.0.3:7501"}, "leader-balance": false,
        "data": "store", "move-rate": 5, "log": "info", "moves": null, "leader-zone": "east"}`,
      { QUORATE_ON_DAMAGE: 'halt', QUORATE_ID: '' },
    )
    expect(all).toMatchObject({
      peers: { b: 'ws://10.0.0.2:7501', c: 'ws://10.0.0.3:7501' },
      leaderBalance: false,
      // Beside the file, wherever the command was started.
      data: join(directory, 'store'),
      moveRate: 5,
      leaderZone: 'east',
      log: 'info',
      moves: 4,
      onDamage: 'halt',
      id: 'a',
    })
    const joining = await resolved('join: [ws://a:1, ws://b:1]', { QUORATE_LEADER_BALANCE: '0' })
    expect(joining).toMatchObject({ join: 'ws://a:1,ws://b:1', leaderBalance: false })
    expect(await resolved('', { QUORATE_LEADER_ZONE: 'x' })).toMatchObject({ leaderZone: 'x' })
    expect(await resolved('', { QUORATE_JOIN: 'true' })).toMatchObject({ join: true })
  })

  it.each<[string, Record<string, string>, RegExp]>([
    ['', { QUORATE_CLIENT_PROT: '1' }, /QUORATE_CLIENT_PROT.*did you mean QUORATE_CLIENT_PORT\?/],
    ['', { QUORATE_SHARDS: 'x' }, /QUORATE_SHARDS cannot be "x"\. It must be an integer from 1/],
    ['', { QUORATE_LEADER_BALANCE: 'no' }, /must be true or false/],
    ['', { QUORATE_CLIENT_PORT: 'tcp://10.0.0.1:7401' }, /enableServiceLinks: false/],
    ['', { QUORATE_REJOIN: 'true' }, /use the flag --rejoin/],
    ['data: ~/store', {}, /"~" is not expanded/],
    ['advertise: $HOSTNAME', {}, /Variables are not expanded/],
    ['peers: {b: "ws://$B:1"}', {}, /Variables are not expanded/],
    ['data: “store”', {}, /quotes would be part/],
    ['replace-after: 300.000', {}, /cannot be "300.000"/],
    ['', { QUORATE_DATA: '"/store"' }, /quotes would be part/],
    ['', { QUORATE_DATA: '/store\r' }, /whitespace/],
    ['', { QUORATE_BIND: '::1 # local' }, /comment would be part/],
    ['quota-bytes: 1048575', {}, /:1: quota-bytes .* at least 1048576, or 0 for no quota/],
    ['sign-in-ttl: 12h', {}, /The unit is milliseconds/],
    ['', { QUORATE_QUOTA_BYTES: '1GB' }, /The unit is bytes/],
    ['rejoin: true', {}, /use the flag --rejoin/],
    ['shards: 0\nmoves: 0\n', {}, /quorate\.yaml:1: shards cannot be 0.*and 1 more/],
  ])('refuse %j and %j', (text, environment, message) =>
    expect(resolved(text, environment)).rejects.toThrow(message),
  )

  it('refuse the name of a cluster that no host starts with', async () => {
    const options = await resolved('cluster: my orders')
    expect(() => servedHost(options)).toThrow(/cluster/)
  })

  it('leave variables of others alone, such as those of a service in Kubernetes', async () => {
    const others = { QUORATE_SERVICE_HOST: '10.0.0.1', QUORATE_PORT_7401_TCP_PORT: '7401' }
    expect(await resolved('id: b', { ...others, QUORATE_CLI: 'x' })).toMatchObject({ id: 'b' })
  })
})

describe('encodings', () => {
  const text = '# München\nshards: "4"\nlock: "false"\ndata: größe\n'
  const wide = (): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le')

  it.each([
    ['CR', text.replaceAll('\n', '\r')],
    ['CRLF and a byte order mark', `\uFEFF${text.replaceAll('\n', '\r\n')}`],
    ['UTF-16LE', wide()],
    ['UTF-16BE', wide().swap16()],
  ])('a file with %s is read', async (_, content) => {
    const expected = { shards: 4, lock: false, data: join(directory, 'größe'), moves: 2 }
    expect(await resolved(content, { QUORATE_MOVES: '2\r' })).toMatchObject(expected)
  })

  it.each([
    ['Latin-1', Buffer.from(text, 'latin1'), /is not valid UTF-8: save it as UTF-8$/],
    ['UTF-16 without a mark', wide().subarray(2), /save it as UTF-8/],
    ['more than 1 MiB', '#'.repeat(1_048_577), /more than 1048576 bytes/],
  ])('a file with %s is refused', (_, content, message) =>
    expect(resolved(content)).rejects.toThrow(message),
  )
})

it('effective settings have their source and no credentials', () => {
  const command = withServe(new Command('serve'))
  applySettings(command, new Map([['join', 'ws://u:pw@b:1?token=t']]), {
    QUORATE_HTTP_NAMES: 'a https://b:8443/',
  })
  expect(effectiveSettings(command)).toEqual(
    expect.arrayContaining([
      { name: 'join', value: 'ws://***@b:1?***', source: 'file' },
      { name: 'http-names', value: ['a', 'b'], source: 'QUORATE_HTTP_NAMES' },
      { name: 'replicas', value: 3, source: 'default' },
    ]),
  )
})

describe('a file', () => {
  const schema = new Ajv({ allowUnionTypes: true }).compile(configSchema(settings))

  it.each<[string, number | undefined, RegExp]>([
    ['id: a\nclient-prot: 1', 2, /"client-prot" is unknown; did you mean "client-port"\?/],
    ['xyzzy: 1', 1, /"xyzzy" is unknown; possible names are admin-password-file, advertise/],
    ['shards: many', 1, /must be an integer from 1 to 4096/],
    ['shards: "4 or so"', 1, /must be an integer/],
    ['# ports\nclient-port=1', 2, /as in "client-port: 7401"/],
    ['shards:4', 1, /space after the colon/],
    ['shards:\u00A04', 1, /no-break space/],
    ['id: 5', 1, /put it in quotes/],
    ['leader-balance: no', 1, /must be true or false/],
    ['id: a\nconsensus: zab', 2, /possible values are raft, paxos/],
    ['storage: s3', 1, /possible values are fs, .*memory/],
    ['cluster: my orders', 1, /1 to 64 characters/],
    ['id: a.example', 1, /1 to 64 characters/],
    ['log: loud', 1, /Allowed choices are silent/],
    ['peers: [b]', 1, /takes names with addresses/],
    ['- a', 1, /lines "name: value"/],
  ])('%j is refused, by the schema too', async (text, line, message) => {
    const { problems } = await parseConfig(text, '/x.yaml', settings, checkName)
    expect(problems).toEqual([{ line, message: expect.stringMatching(message) as string }])
    const { parse } = await import('yaml')
    expect(schema(parse(text))).toBe(false)
  })

  it('accepts auto for shards, as the schema does', async () => {
    const { values, problems } = await parseConfig('shards: auto', '/x.yaml', settings)
    expect([values.size, problems, schema({ shards: 'auto' })]).toEqual([1, [], true])
  })

  it('has each name once, and ends where its brackets do', async () => {
    for (const text of ['id: a\nid: b', '{"id": "a"']) {
      expect((await parseConfig(text, '/x.yaml', settings)).problems).toHaveLength(1)
    }
  })

  it('with every setting is accepted, by the schema too', async () => {
    const example = settings.map(({ name, kind, bounds, choices }) => {
      const values = {
        switch: false,
        choice: choices?.[0],
        integer: bounds?.max,
        addresses: { b: 'wss://b:1' },
        list: [name.endsWith('-origins') ? 'https://a' : 'a'],
        path: 'x',
        paths: ['seats.js'],
        text: name === 'consensus' ? 'paxos' : name === 'storage' ? 'memory' : 'x',
      }
      return [name, values[kind]]
    })
    const content: unknown = Object.fromEntries(example)
    const { values, problems } = await parseConfig(JSON.stringify(content), '/x.json', settings)
    expect(problems).toEqual([])
    expect(values.size).toBe(settings.length)
    schema(content)
    expect(schema.errors).toBe(null)
  })
})

describe('a host that is served', () => {
  const options = { id: 'a', cluster: 'orders', consensus: 'raft', storage: 'fs' } as NodeOptions

  it('stands alone without others, and finds its own address among those of all', () => {
    expect(servedHost(options).peers).toEqual({})
    const peers = { a: 'ws://[::1]:7501', b: 'ws://10.0.0.2:7501' }
    expect(servedHost({ ...options, peers })).toMatchObject({ peers, advertise: '::1' })
    const advertise = 'a.example'
    expect(servedHost({ ...options, peers, advertise }).advertise).toBe(advertise)
  })

  it.each([0, 1_048_576])(
    'accepts a quota of %i and port 0 for every listener',
    async (quotaBytes) => {
      const file = `quota-bytes: ${quotaBytes}\npeer-port: 0\nclient-port: 0\nredis: 0`
      expect(servedHost(await resolved(file))).toMatchObject({ quotaBytes, redis: 0 })
    },
  )

  it('founds a cluster if peers name it, and otherwise joins the others', () => {
    const both = { ...options, peers: { a: 'ws://a:1', b: 'ws://b:1' }, join: 'ws://b:2' }
    expect(servedHost(both)).toMatchObject({ peers: both.peers, join: both.join })
    expect(servedHost({ ...both, id: 'c' })).toMatchObject({ peers: undefined, join: both.join })
  })

  it.each<[Partial<NodeOptions>, RegExp]>([
    [{ consensus: 'zab' }, /possible values are raft, paxos/],
    [{ id: 'a b' }, /id/],
    [{ peerPort: 5_602, redis: 5_602 }, /peer-port and redis must be different ports/],
    [{ peerPort: 1, clientPort: 1 }, /peer-port and client-port must be different ports/],
  ])('is not %j', (more, message) => {
    expect(() => servedHost({ ...options, ...more })).toThrow(message)
  })
})

it('a file may still set bootstrap-quorum', async () => {
  const all = settingsOf(withServe(new Command('serve')))
  expect((await parseConfig('bootstrap-quorum: all', '/x.yaml', all)).problems).toEqual([])
})

it('the reference page has every setting, its variable and its default', async () => {
  const page = new URL('../../../../docs/reference/configuration.md', import.meta.url)
  const rows = (await readFile(page, 'utf8'))
    .split('\n')
    .filter((line) => line.startsWith('| `'))
    .map((line) => line.split(/ *\| */).slice(1, 3))
  const expected = settings.map(({ name, byDefault }) => [
    `\`${name}\``,
    byDefault === undefined ? '' : `\`${JSON.stringify(byDefault).replaceAll('"', '')}\``,
  ])
  expect(rows).toEqual(expected)
})
