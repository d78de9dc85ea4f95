// Commands that destroy data or withdraw access say what they do, and ask on a terminal.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { openCounters } from '../../../../examples/sharded-counters/store.ts'
import { openStore } from '../../../../packages/quorate/src/index.ts'
import { CLI, runWithInput } from '../support/processes.ts'

const open = (data: string) =>
  openStore({ data, shards: 2, clients: 0, topics: true, blobs: true, http: true })
const lacksScript =
  spawnSync('script', ['--version']).status !== 0 && process.env['QUORATE_REQUIRE_TOOLS'] !== '1'
let directory: string
let file: string
let store: Awaited<ReturnType<typeof open>>

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'quorate-destructive-'))
  file = join(directory, 'night.qbk')
  store = await open(join(directory, 'data'))
  await store.kv.put('config/mode', 'old')
})
afterEach(async () => {
  await store.close()
  await rm(directory, { recursive: true, force: true })
})

const quorate = (...args: string[]) =>
  runWithInput('', ...args, '--connect', store.clientAddress ?? '')
const mode = async () => (await store.kv.get('config/mode'))?.text()

/** Runs a command on a terminal, answers its question, and returns its exit code. */
async function answering(answer: string, command: string): Promise<unknown> {
  const terminal = spawn('script', ['-qefc', `"$NODE" "$CLI" ${command}`, '/dev/null'], {
    cwd: directory,
    env: { ...process.env, NODE: process.execPath, CLI, QUORATE_CONNECT: store.clientAddress },
  })
  let screen = ''
  terminal.stdout.on('data', (data: Buffer) => {
    screen += data.toString()
    if (screen.endsWith('[y/N] ')) terminal.stdin.write(`${answer}\n`)
  })
  return (await once(terminal, 'close'))[0]
}

it('restore lists every kind of loss, and deletes newer topic records only with --yes', async () => {
  const records = async () => (await store.topics.offsets('orders'))[0]?.next
  await store.topics.createTopic('orders', { partitions: 1 })
  for (const name of ['logo', 'same']) await store.blobs.put(name, 'old')
  await openCounters(store.kv.cluster).key('visits').add('visits', 7)
  await quorate('backup', file)
  await store.kv.put('config/mode', 'new')
  await store.topics.append('orders', [{ value: 'tea' }])
  await store.blobs.put('logo', 'new')

  const { out } = await quorate('restore', file, '--overwrite', '--dry-run')
  const losses = out.slice(out.indexOf('the restore discards:'))
  expect(losses.trim().split('\n').slice(1).toSorted()).toEqual([
    '  blobs: blobs that differ from the backup: 1 (such as logo)',
    '  keys: values that differ from the backup: 1 (such as "config/mode")',
    '  store-counters: shard states, with all changes since the backup: 1',
    '  topics: records that are not in the backup: 1 (such as orders)',
  ])
  expect(await quorate('restore', file, '--overwrite')).toMatchObject({
    code: 4,
    err: expect.stringContaining(losses),
  })
  expect([await mode(), await records()]).toEqual(['new', 1])
  await quorate('restore', file, '--overwrite', '--prefix', 'config/')
  expect([await mode(), await records()]).toEqual(['old', 1])
  await quorate('restore', file, '--overwrite', '--yes')
  expect(await records()).toBe(0)
})

it('restore --dry-run reports an intact file beside a cluster that would refuse it', async () => {
  await quorate('backup', file)
  const named = await quorate('restore', file, '--dry-run')
  expect([named.code, named.err]).toEqual([4, expect.stringContaining('the backup is intact')])
  const local = {
    cluster: 'quorate',
    layout: '',
    hosts: [{ id: 'a', client: store.clientAddress }],
  }
  await writeFile(join(directory, 'cluster.json'), JSON.stringify(local))
  const found = await runWithInput('', 'restore', file, '--dry-run', '--data', directory)
  expect([found.code, found.err]).toEqual([0, expect.stringContaining('would refuse')])
})

it('restore --dry-run verifies a file without a cluster', async () => {
  const verify = () => runWithInput('', 'restore', file, '--dry-run', '--json', '--data', directory)
  await quorate('backup', file)
  expect(JSON.parse((await verify()).out)).toMatchObject({ entries: 1, clusterChecked: false })
  await writeFile(file, (await readFile(file)).subarray(0, -1))
  expect((await verify()).code).toBe(9)
})

it('commands in a script replace a file only with --overwrite', async () => {
  await store.blobs.put('logo', 'new')
  for (const command of [['backup'], ['export'], ['blob', 'get', 'logo']]) {
    await writeFile(file, 'older')
    const refusal = { code: 4, err: expect.stringContaining('add --overwrite') }
    expect(await quorate(...command, file)).toMatchObject(refusal)
    expect(await readFile(file, 'utf8')).toBe('older')
    expect((await quorate(...command, file, '--overwrite')).code).toBe(0)
    expect(await readFile(file, 'utf8')).not.toBe('older')
  }
})

it('import skips the metadata of an existing blob store, and otherwise writes all of it', async () => {
  await store.blobs.put('logo', 'old')
  await quorate('export', file)
  await store.blobs.put('logo', 'newer')
  await store.kv.put('config/mode', 'new')
  const warned = { code: 0, err: expect.stringContaining('blobs/default/ are skipped') }
  expect(await quorate('import', file)).toMatchObject(warned)
  expect([await mode(), (await store.blobs.stat('logo'))?.sizeBytes]).toEqual(['old', 5])
  const lines = (await readFile(file, 'utf8')).trim().split('\n').toReversed()
  await writeFile(file, lines.join('\n').replaceAll('blobs/default/', 'blobs/copy/'))
  expect(await quorate('import', file, '--in-flight', '1')).toMatchObject({ code: 0 })
  expect(await store.kv.count({ prefix: 'blobs/copy/' })).toBe(lines.length - 1)
})

// The terminal comes from `script` of util-linux.
it.skipIf(lacksScript)(
  'commands ask on a terminal before they replace a file or data',
  async () => {
    await writeFile(file, 'older')
    for (const command of ['backup', 'export', 'blob get logo'])
      expect(await answering('', `${command} night.qbk`)).toBe(4)
    expect(await readFile(file, 'utf8')).toBe('older')
    expect(await answering('y', 'backup night.qbk')).toBe(0)
    await store.kv.put('config/mode', 'new')
    expect([await answering('n', 'restore - --overwrite < night.qbk'), await mode()]).toEqual([
      4,
      'new',
    ])
    expect([await answering('y', 'restore night.qbk --overwrite'), await mode()]).toEqual([
      0,
      'old',
    ])
  },
)

it('user revoke and user password name what still allows access', async () => {
  const { admin } = store.kv
  await writeFile(file, 'correct horse')
  await quorate('user', 'add', 'root', '--admin', '--new-password-file', file)
  const user = (...args: string[]) =>
    quorate('user', ...args, '--user', 'root', '--password-file', file)
  await admin.changeUsers({ type: 'add', name: 'ann' })
  const grants = { '': 'read', p: 'write', 'pay/': 'read', 'pay/x/': 'admin', q: 'write' } as const
  for (const [prefix, right] of Object.entries(grants))
    await admin.changeUsers({
      type: 'grant',
      name: 'ann',
      prefix: Buffer.from(prefix).toString('hex'),
      rights: [right],
    })
  expect((await user('revoke', 'ann', 'read', 'pay/')).out.trim().split('\n')).toEqual([
    'revoked read for keys that begin with pay/, but ann still has access through:',
    '  read for all keys',
    '  admin for keys that begin with pay/x/',
  ])
  expect((await user('revoke', 'ann', 'read', 'pay/')).err).toContain(
    'access remains through read for all keys',
  )
  expect((await user('revoke', 'ann', 'write', 'q')).out).toContain('ann no longer has write')
  await admin.changeUsers({
    type: 'add-token',
    name: 'ann',
    token: { id: 't1', hash: 'h', createdMs: 1, expiresMs: 9e12 },
  })
  expect((await user('password', 'ann', '--new-password-file', file)).out).toContain(
    'token t1 stays valid',
  )
})
