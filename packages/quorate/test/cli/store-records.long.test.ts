// An operator's access to the records of a custom store: the CLI, files, backups and the console's routes.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { memoryStorage } from '@quorate/storage-memory'
import { afterAll, expect, it, vi } from 'vitest'
import { defineStore, openStore, withTasks } from '../../src/index.ts'
import { createLogger } from '../../src/output/log.ts'
import { hashPassword } from '../../src/server/auth/passwords.ts'
import { newToken } from '../../src/server/auth/tokens.ts'
import { runInProcess } from './in-process.ts'

const POLL = { timeout: 20_000 }
const notesOf = (name: string, shards: number) =>
  defineStore({
    name,
    shards,
    version: 2,
    perKey: { text: '', draft: true } as { text: string; draft?: boolean },
    migrations: { 2: (note: { text: string }) => void (note.text = note.text.trim()) },
    commands: {
      write: (note, text: string, times: number = 1) => void (note.text = text.repeat(times)),
      publish(note) {
        delete note.draft
        this.schedule('later', 1e12, 'write', 'expired')
        this.schedule('broken', 0, 'write', '', -1)
        this.task('unimplemented', ['x'], { id: 'waiting' })
        this.task('bounce', [], { id: 'bounced', attempts: 1 })
      },
    },
    queries: { read: (note) => note },
  })
const [notes, copies] = [notesOf('notes', 2), notesOf('copies', 1)]
const plain = defineStore({ name: 'plain', initial: { n: 0 }, commands: { add: (one) => ++one.n } })
const bounce = () => Promise.reject(new Error('bounced', { cause: new Error('unknown address') }))
const log: string[] = []
const folder = mkdtempSync(join(tmpdir(), 'quorate-records-'))
const [file, backup] = [join(folder, 'records.ndjson'), join(folder, 'backup.qbk')]
const store = await openStore({
  storage: memoryStorage(),
  shards: 1,
  clients: 0,
  http: true,
  quotaBytes: 24_000_000,
  stores: [withTasks(notes, { bounce }), copies, plain],
  host: { logger: createLogger('warn', {}, (line) => void log.push(line)) },
})
afterAll(() => {
  vi.unstubAllEnvs()
  rmSync(folder, { recursive: true })
  return store.close()
})

const note = (key: string) => store.use(notes).key(key)
const quorate = (line: string, ...more: string[]) =>
  runInProcess([...line.split(' '), ...more], store.clientAddress!)
const get = async (key: string) =>
  JSON.parse(await quorate('stores get notes', key)) as { etag: string }
const put = (key: string, record: object, ...flags: string[]) =>
  quorate('stores put notes', key, JSON.stringify(record), ...flags)
const linesIn = () => readFileSync(file, 'utf8').trimEnd().split('\n').sort()
const many = (prefix: string, length: number, state: object = { text: '', draft: true }) =>
  Array.from({ length }, (_, at) => JSON.stringify({ key: `${prefix}${at}`, state }))

function importLines(lines: readonly string[], ...flags: string[]): Promise<string> {
  writeFileSync(file, lines.join('\n'))
  return quorate('stores import notes', file, ...flags)
}

it('an invalid file names its line, and does not even create the store', async () => {
  const problems = {
    '{"key":"x","state":': 'not JSON',
    '{"key":"x","text":""}': 'no field "text"',
    '{"key":7,"state":{}}': '"key" must be a string',
    '{"key":"x","state":null}': '"state" must be',
    '{"key":"x","state":[]}': 'like perKey',
    '{"key":"x","state":{},"version":3}': 'deploy version 3',
    '{"key":"x","state":{"id":12345678901234567891}}': 'cannot be stored exactly',
    '{"key":"x","state":{"size":1e999}}': 'cannot be stored exactly',
    '{"key":"x","state":{},"timers":{"t":null}}': 'the timer "t"',
    '{"key":"x","state":{},"timers":{},"etag":""}': 'does not cover',
    '{"key":"x","state":{},"removed":["["]}': '"removed" must be',
    [`{"key":"x","state":${'['.repeat(1_001)}${']'.repeat(1_001)}}`]: '1000 levels',
    '{"key":"good/0","state":{}}': 'the same key',
  }
  for (const [line, problem] of Object.entries(problems))
    expect(await importLines([...many('good/', 2_001), line])).toMatch(
      new RegExp(`line 2002.*${problem}.*nothing was written$`),
    )
  expect(await quorate('stores get notes good/0')).toContain('has no record')
  expect((await store.kv.status()).sets ?? []).toEqual([])
  expect(await quorate('stores get plain x')).toContain('only a store with perKey')
})

it('put and delete refuse a record that has changed, and put keeps the timers', async () => {
  await note('a').publish()
  const stale = await get('a')
  await note('a').write('concurrent')
  const state = { text: 'edited' }
  expect(await put('a', { ...stale, state }, '--overwrite')).toContain('changed after it was read')
  expect(await quorate('stores delete notes a --if-match', stale.etag)).toContain('was changed')
  expect(await put('a', { state })).toContain('--overwrite')
  expect(await put('b', stale)).toContain('belongs to the key a')
  const watch = store.use(notes).watch.key('a').read()
  expect((await watch.next()).value).toEqual({ text: 'concurrent' })
  expect(await put('a', { ...(await get('a')), state })).toBe('replaced')
  expect((await watch.next()).value).toEqual(state)
  await watch.return?.()
  expect(await quorate('stores timers notes --key a')).toContain('later')
  expect(await quorate('stores delete notes a --if-match', (await get('a')).etag)).toBe('deleted')
  expect(await quorate('stores timers notes --key a')).not.toContain('later')
  expect(await quorate('stores delete notes a')).toContain('has no record')
  expect(await put('a', stale)).toContain('was deleted')
})

it('an old record is migrated in the background, and one that fails can be read and repaired', async () => {
  await importLines(many('swept/', 8))
  expect(await put('old', { version: 1, state: { text: 7 } })).toBe('created')
  await expect
    .poll(() => get('old'), POLL)
    .toMatchObject({ version: 1, state: { text: 7 }, failure: expect.stringContaining('trim') })
  const state = { text: ' 7 ' }
  expect(await put('old', { state }, '--overwrite')).toContain('add "version":1')
  expect(await put('old', { ...(await get('old')), state })).toBe('replaced')
  await expect.poll(() => get('old'), POLL).toMatchObject({ version: 2, state: { text: '7' } })
})

it('an export copies states, timers, tasks and failures into a store with other shards', async () => {
  await importLines([
    ...many('e/', 2_500),
    '{"key":"e/\\n","state":{"text":"12345678901234567891","draft":1.10,"__proto__":{}}}',
  ])
  await note('e/large').write('é', 700_000)
  await note('e/busy').publish()
  await expect
    .poll(() => quorate('stores timers notes --key e/busy --failed'), POLL)
    .toMatch(/bounced.*broken/s)
  expect(await quorate('stores export notes --prefix e/ --overwrite', file)).toContain(
    '2503 records in',
  )
  const exported = linesIn()
  expect(exported.join()).toContain('"draft":1.1,"__proto__":{}')
  expect(await quorate('stores import copies --dry-run', file)).toContain('2503 would be created')
  expect(await quorate('stores import copies', file)).toContain('2503 created')
  expect(await quorate('stores import copies', file)).toContain('2503 unchanged')
  await quorate('stores export copies --overwrite', file)
  expect(linesIn()).toEqual(exported)
  expect(await store.use(copies).key('e/busy').read()).toEqual({ text: '' })
  expect(await quorate('stores timers copies')).toMatch(/bounced.*broken.*later.*unimplemented/s)
  const busy = exported.find((line) => line.includes('e/busy'))!.replace('e/busy', 'twin')
  expect(await quorate('stores put copies twin', busy)).toContain('another key has the same task')
})

it('an import changes nothing if an edited record has changed, or the quota is too small', async () => {
  await importLines(many('f/', 3))
  await quorate('stores export notes --prefix f/ --for-edit --overwrite', file)
  const edited = linesIn().map((line) => line.replace('"text":""', '"text":"fixed"'))
  await note('f/2').write('concurrent')
  expect(await importLines(edited)).toMatch(/line 3, key f\/2: the record was changed/)
  expect(await importLines(edited.slice(0, 2))).toContain('2 replaced')
  const lists = many('full/', 60, { list: Array.from({ length: 8_000 }, () => []) })
  expect(await importLines(lists)).toMatch(/quota.*nothing was written$/)
  expect(await quorate('stores keys notes --prefix full/')).toBe('')
})

it('a repeated import succeeds after the store has added the defaults', async () => {
  const lines = many('sparse/', 2, { text: 'sparse' })
  expect(await importLines(lines)).toMatch(/^2 records of notes: 2 created/)
  await note('sparse/0').write('sparse')
  expect(await get('sparse/0')).toMatchObject({ state: { draft: true } })
  expect(await importLines(lines)).toContain('2 unchanged')
  expect(await importLines(many('sparse/', 1, { text: 'other' }))).toContain('a different record')
})

it('export and get write a record of control characters so that it can be imported', async () => {
  await note('controls').write('\u0085', 1_500_000)
  await quorate('stores export notes --prefix controls --overwrite', file)
  expect(await quorate('stores import notes', file)).toContain('1 unchanged')
  expect(await importLines([await quorate('stores get notes controls')])).toContain('1 unchanged')
  await quorate('stores delete notes controls')
})

it('an import warns of the records of another store, and refuses a failed export', async () => {
  const foreign = many('foreign/', 2, { cents: 5 })
  expect(await importLines(foreign, '--dry-run')).toContain('belong to this store')
  expect(await importLines([...foreign, ...many('own/', 1)], '--dry-run')).toMatch(/^3 records/)
  const [lastLine = ''] = (await quorate('stores export plain -')).split('\n')
  for (const lines of [[lastLine], [...many('cut/', 2), lastLine]])
    expect(await importLines(lines)).toMatch(/the export has failed here.*nothing was written$/)
})

it('a rounded number is reported in every spelling, and an exact number is not', async () => {
  const output = (number: string) =>
    importLines([`{"key":"n","state":{"text":${number}}}`], '--dry-run')
  for (const number of ['1234567890123456789.0', '-1.234567890123456789E18', '90071992.54740993e8'])
    expect(await output(number)).toContain(`line 1: the number ${number} is rounded`)
  for (const number of [
    '9007199254740992.0',
    '1.2345678901234568e+18',
    '0.12345678901234567891',
    '1e300',
  ])
    expect(await output(number)).toMatch(/^1 record of notes/)
  expect(await quorate('stores call notes read --key n [9007199254740993]')).toContain(
    'write it as a string',
  )
})

it('a record over the size limit fails the export by name, and can still be deleted', async () => {
  await note('huge').write('x', 8_000_000)
  expect(await quorate('stores export notes --prefix huge --overwrite', file)).toMatch(
    /lacks those.*: huge$/,
  )
  expect(await quorate('stores get notes huge')).toContain('more than 8000000 bytes')
  expect(await quorate('stores delete notes huge')).toBe('deleted')
  expect(await put('huge', { state: { text: 'x'.repeat(8_000_000) } })).toContain('at most 8000000')
})

it('a backup counts records, and restores one prefix without touching the rest', async () => {
  for (const key of ['acme/1', 'acme/2', 'other/1']) await note(key).write('old', 30_000)
  const count = (await quorate('stores keys notes')).split('\n').length
  expect(await quorate('backup', backup)).toContain(`store-notes: ${count} records, 2 shards`)
  for (const key of ['acme/1', 'acme/3', 'other/1']) await note(key).write('new')
  await quorate('stores delete notes acme/2')
  const restore = (flags: string) => quorate(`restore ${flags}`, backup)
  expect(await restore('--prefix acme/ --overwrite')).toMatch(/restore --stores \S*notes/)
  expect(await restore('--stores plain')).toContain('no records of store "plain"')
  expect(await restore('--stores notes --prefix=')).toContain('must be a non-empty')
  expect(await restore('--stores notes --prefix none/')).toContain('no records with the prefix')
  expect(await restore('--stores notes --prefix acme/')).toContain('nothing was written')
  expect(await restore('--stores notes --prefix acme/ --overwrite')).toBe(
    '2 records of notes: 1 created, 1 replaced, 0 unchanged',
  )
  const lengths = ['acme/1', 'acme/2', 'acme/3', 'other/1'].map(
    async (key) => (await note(key).read()).text.length,
  )
  expect(await Promise.all(lengths)).toEqual([90_000, 90_000, 3, 3])
})

it('export of keys names the data that it leaves out', async () => {
  await store.use(plain).shard(0).add()
  expect(await quorate('export --overwrite', file)).toMatch(
    /^0 keys.*stores export notes.*store-plain/s,
  )
})

it('import of keys names the command for a file of records', async () => {
  await note('exported').write('text')
  await quorate('stores export notes --prefix exported --overwrite', file)
  expect(await quorate('import', file)).toContain('quorate stores import')
})

it('records need admin on the store, and each access is in the audit log', async () => {
  const { admin } = store.kv
  const ann = newToken(3_600_000)
  const prefix = Buffer.from('quorate.store/notes/').toString('hex')
  const password = await hashPassword('root-password')
  await admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
  await admin.changeUsers({ type: 'add', name: 'ann' })
  await admin.changeUsers({ type: 'add-token', name: 'ann', token: ann.token })
  await admin.changeUsers({ type: 'grant', name: 'ann', prefix, rights: ['read', 'write'] })
  vi.stubEnv('QUORATE_TOKEN', ann.text)
  const post = (document: object) =>
    fetch(`${store.httpAddress}/api/records?store=notes`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', authorization: `Bearer ${ann.text}` },
      body: JSON.stringify({ op: 'write', documents: [document] }),
    })
  const attempts = async () => [
    (await put('p', { state: { text: 'private' } })) === 'created',
    (await quorate('stores get notes old')).includes('etag'),
    (await post({ key: 'q', state: {} })).status,
  ]
  expect(await attempts()).toEqual([false, false, 403])
  await admin.changeUsers({ type: 'grant', name: 'ann', prefix, rights: ['admin'] })
  expect(await attempts()).toEqual([true, true, 200])
  expect((await post({ key: 'r', state: {}, timers: { t: 1 } })).status).toBe(400)
  const audited = log.filter((line) => /"allowed".*-records/.test(line))
  expect(audited.map((line): unknown => JSON.parse(line))).toMatchObject([
    { user: 'ann', operation: 'store-write-records', subject: 'notes: key "p"' },
    { user: 'ann', operation: 'store-read-records', subject: 'notes: key "old"' },
    { user: 'ann', operation: 'store-write-records', subject: 'notes: key "q"' },
  ])
  expect(log.join()).not.toContain('private')
})
