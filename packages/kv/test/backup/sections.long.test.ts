// Users and the sections of other services in a backup: transport, refusals, permissions and interrupted restores.
import { registerBackupSection } from '@quorate/cluster'
import type { BackupSection, SectionRestoreOptions, SectionSummary } from '@quorate/cluster'
import { QuorateError } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { describe, expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import type { BackupSource } from '../../src/index.ts'
import { encodeAdmin } from '../../src/protocol/admin.ts'
import { handleFor } from '../../src/server/guarded.ts'
import { RIGHTS_VALID_MS } from '../../src/users/rights.ts'
import { ROOT, root } from '../support/users.ts'
import { Clusters } from './clusters.ts'

const TEXTS = ['one', '', 'large'.repeat(250_000), 'last']
const UNAUTHORIZED = { code: 'UNAUTHORIZED' }

class Notes implements BackupSection {
  readonly name = 'notes'
  readonly keys = { store: 'kv', prefix: 'notes/' }
  texts: string[] = []
  exported = 0
  isExporting = false
  onRecord: () => unknown = () => {}

  async *export(): AsyncGenerator<Uint8Array, SectionSummary> {
    this.isExporting = true
    try {
      for (const text of this.texts) {
        this.exported++
        await this.onRecord()
        yield Buffer.from(text)
      }
    } finally {
      this.isExporting = false
    }
    return { counts: { notes: this.texts.length } }
  }

  async check(_: SectionSummary, { overwrite }: SectionRestoreOptions): Promise<void> {
    if (this.texts.length > 0 && !overwrite) throw new QuorateError('CONFLICT', 'there are notes')
  }

  async import(records: AsyncIterable<Uint8Array>): Promise<void> {
    this.texts = []
    for await (const record of records) {
      this.texts.push(Buffer.from(record).toString())
      await this.onRecord()
    }
  }
}

async function notesOn(all: Clusters, host: string, texts: string[] = []): Promise<Notes> {
  const notes = Object.assign(new Notes(), { texts })
  registerBackupSection(await all.host(host), notes)
  return notes
}

/** Backs up a cluster with a key, two users and notes. */
async function backedUp(): Promise<{ all: Clusters; source: BackupSource; original: Notes }> {
  const all = new Clusters()
  const kv = await all.start('a')
  const original = await notesOn(all, 'a', TEXTS)
  for (const key of ['private', 'notes/index']) await all.run(kv.put(key, 'old'))
  const token = { id: 't', hash: 'h', createdMs: 1, expiresMs: 9e12 }
  await all.run(kv.admin.changeUsers(ROOT))
  await all.run(kv.admin.changeUsers({ type: 'add', name: 'app' }))
  await all.run(kv.admin.changeUsers({ type: 'add-token', name: 'app', token }))
  await all.run(
    kv.admin.changeUsers({ type: 'grant', name: 'app', prefix: '', rights: ['read', 'write'] }),
  )
  await all.serve('a', 'a', root)
  return { all, original, source: await all.backup(await all.client('a')) }
}

describe('backup', () => {
  test('reads a section no faster than its consumer, and ends the export with the stream', async () => {
    const { all, original } = await backedUp()
    Object.assign(original, { exported: 0, texts: Array(100).fill('x'.repeat(300_000)) })
    const stream = all.kv('a').backup({ compress: false })[Symbol.asyncIterator]()
    while (original.exported === 0) await all.run(stream.next())
    await pass(all.clock, 500, 50)
    expect(original.exported).toBeLessThanOrEqual(2)
    await all.run(Promise.resolve(stream.return?.()))
    expect(original.isExporting).toBe(false)
  })

  test('warns of a blob store that is not open in an unmanaged store', async () => {
    const all = new Clusters()
    const kv = await all.start('a', { managed: undefined })
    await all.run(kv.put('blobs/default/store', '{}'))
    let warnings: unknown
    await all.backup(kv, { onProgress: (progress) => (warnings = progress.warnings) })
    expect(warnings).toEqual([expect.stringContaining('only the metadata')])
  })

  test.each(['store', 'host'])(
    'continues on another host when the %s that streams a section closes',
    async (what) => {
      const all = new Clusters()
      const kv = await all.start('abc')
      const stopping = await notesOn(all, 'b', TEXTS)
      stopping.onRecord = async () => {
        if (stopping.exported < TEXTS.length) return
        await notesOn(all, 'c', ['newer', ...TEXTS])
        await (what === 'store' ? all.kv('b') : await all.host('b')).close()
      }
      const source = await all.backup(kv)
      const target = await all.start('x')
      const notes = await notesOn(all, 'x')
      const { sections } = await all.run(target.restore(source))
      expect(sections).toEqual([{ name: 'notes', counts: { notes: 5 } }])
      expect(notes.texts).toEqual(['newer', ...TEXTS])
    },
  )

  test('fails after four attempts at an unavailable section', async () => {
    const all = new Clusters()
    const kv = await all.start('a')
    const notes = await notesOn(all, 'a', ['one'])
    notes.onRecord = () => Promise.reject(new QuorateError('UNAVAILABLE', 'no replica'))
    await expect(all.backup(kv)).rejects.toThrow('notes: no replica')
    expect(notes.exported).toBe(4)
  })

  test('fails with the error of a section', async () => {
    const { all, original } = await backedUp()
    original.onRecord = () => Promise.reject(new QuorateError('STORAGE_CORRUPT', 'unreadable'))
    await expect(all.backup(all.kv('a'))).rejects.toMatchObject({
      code: 'STORAGE_CORRUPT',
      message: 'notes: unreadable',
    })
  })

  test('refuses users and sections to a user who is not an admin', async () => {
    const { all, source } = await backedUp()
    const caller = { user: 'app', address: '' }
    const app = all.kv('a').forCaller(caller)
    for (const skip of [
      ['keys', 'users'],
      ['keys', 'notes'],
    ]) {
      await expect(all.backup(app, { skip })).rejects.toMatchObject(UNAUTHORIZED)
      await expect(all.run(app.restore(source, { skip, overwrite: true }))).rejects.toMatchObject(
        UNAUTHORIZED,
      )
    }
    for (const request of [
      { op: 'user-restore', overwrite: true, users: [['app', { grants: [], tokens: [] }]] },
      { op: 'section-step', stream: '', step: 0 },
      { op: 'raise-revision', shard: 0, above: 0 },
      { op: 'end-sessions', shard: 0 },
      { op: 'backup-end' },
      { op: 'restore-origin', ids: ['other'] },
    ] as const) {
      const sent = { kind: 'admin', timeoutMs: 1_000, payload: encodeAdmin(request) } as const
      const reply = new Promise((resolve) =>
        handleFor(storeOf(all.kv('a')), caller, '', sent, resolve),
      )
      expect(await all.run(reply)).toMatchObject({ error: UNAUTHORIZED })
    }
  })
})

describe('restore', () => {
  test.each(['store', 'host'])(
    'continues on another host when the %s that imports a section closes',
    async (what) => {
      const { all, source } = await backedUp()
      await all.start('xyz')
      await all.serve('x', 'x')
      const stopping = await notesOn(all, 'y')
      const next = new Notes()
      const imported = vi.spyOn(next, 'import')
      stopping.onRecord = async () => {
        if (stopping.texts.length > 1) return
        registerBackupSection(await all.host('z'), next)
        await (what === 'store' ? all.kv('y') : await all.host('y')).close()
      }
      await all.run((await all.client('x')).restore(source))
      expect(next.texts).toEqual(TEXTS)
      expect(imported.mock.calls).toMatchObject([[{}, { overwrite: false }]])
    },
  )

  test('fails with CONFLICT if the retry of a section finds data', async () => {
    const { all, source } = await backedUp()
    await all.start('xyz')
    await all.serve('x', 'x')
    const stopping = await notesOn(all, 'y')
    const next = new Notes()
    vi.spyOn(next, 'import').mockRejectedValue(new QuorateError('CONFLICT', 'a note exists'))
    stopping.onRecord = async () => {
      if (stopping.texts.length > 1) return
      registerBackupSection(await all.host('z'), next)
      await all.kv('y').close()
    }
    await expect(all.run((await all.client('x')).restore(source))).rejects.toMatchObject({
      code: 'CONFLICT',
      message: expect.stringMatching(/was interrupted.*a note exists.*--overwrite/),
    })
  })

  test('is not retried when a newer restore replaces it', async () => {
    const { all, source, original } = await backedUp()
    const restore = () => all.kv('a').restore(source, { overwrite: true, skip: ['users'] })
    let newer: Promise<unknown> | undefined
    original.onRecord = () => {
      newer ??= restore()
      return sleep(all.clock, 1_000)
    }
    await expect(all.run(restore())).rejects.toMatchObject({ code: 'CONFLICT' })
    await all.run(Promise.resolve(newer))
    expect(original.texts).toEqual(TEXTS)
  })

  test('reports the data of a section without a preview as unknown', async () => {
    const { all, source, original } = await backedUp()
    const dryRun = () => all.run(all.kv('a').restore(source, { overwrite: true, dryRun: true }))
    expect((await dryRun()).discarded).toMatchObject([{ section: 'notes', kind: 'unknown' }])
    original.texts = []
    expect((await dryRun()).discarded).toBeUndefined()
  })

  test('by an anonymous client locks all hosts before the first key, and that client at the end', async () => {
    const { all, source } = await backedUp()
    const kv = await all.start('xyz')
    const notes = await notesOn(all, 'z')
    await all.run(kv.put('notes/index', 'new'))
    for (const id of 'xy') await all.serve(id, id)
    const [client, other] = [await all.client('x', 'y'), await all.client('x', 'y')]
    const reads: ReturnType<typeof outcomeOf>[] = []
    notes.onRecord = () => {
      reads.push(outcomeOf(other.get('private')))
      return sleep(all.clock, 600)
    }
    const locked = new Set<boolean>()
    const onProgress = (): void => {
      for (const id of 'xyz') locked.add(all.kv(id).access.isOn)
    }
    expect(await all.run(client.restore(source, { onProgress }))).toEqual({
      entries: 1,
      bytes: 10,
      shards: 2,
      sections: [
        { name: 'users', counts: { users: 2 } },
        { name: 'notes', counts: { notes: 4 } },
      ],
    })
    expect([...locked]).toEqual([true])
    expect(reads[0]?.state).toBe('UNAUTHORIZED')
    await expect(all.run(client.get('private'))).rejects.toMatchObject(UNAUTHORIZED)
    expect(notes.texts).toEqual(TEXTS)
    const values = await all.run(kv.forCaller(root).getMany(['private', 'notes/index']))
    expect(values.map((entry) => entry?.text())).toEqual(['old', 'new'])
    expect(await all.run(kv.admin.users())).toEqual(await all.run(all.kv('a').admin.users()))
    expect([kv.access.passwordOf('root')?.hash, kv.access.tokenOf('t')?.hash]).toEqual(['x', 'h'])
  })

  test('writes no key until a host that missed the users refuses clients', async () => {
    const { all, source } = await backedUp()
    const kv = await all.start('xyz')
    await all.run(kv.admin.changeUsers(ROOT))
    // The other hosts learn that z supports the restore.
    await pass(all.clock, 1_000, 50)
    await all.run(all.kv('z').close())
    const restore = outcomeOf(kv.restore(source, { skip: ['notes'], users: ['app'] }))
    await pass(all.clock, RIGHTS_VALID_MS, 50)
    expect(restore.error).toBeUndefined()
    const { shards } = await all.run(kv.status())
    expect([kv.access.has('app'), shards.filter(({ keys }) => keys > 0)]).toEqual([true, []])
    await pass(all.clock, 10_000, 50)
    expect(restore.value).toMatchObject({ entries: 1 })
  })

  test('loses its permissions when the users change, and an admin can repeat it', async () => {
    const { all, source } = await backedUp()
    const kv = await all.start('x')
    const notes = await notesOn(all, 'x')
    await all.serve('x', 'x')
    notes.onRecord = () => kv.admin.changeUsers({ type: 'add', name: `u${notes.texts.length}` })
    await expect(all.run((await all.client('x')).restore(source))).rejects.toMatchObject(
      UNAUTHORIZED,
    )
    expect(notes.texts).toHaveLength(2)
    notes.onRecord = () => {}
    await all.run(kv.forCaller(root).restore(source, { overwrite: true }))
    expect(notes.texts).toEqual(TEXTS)
  })

  test('writes concurrent batches of keys after the users have locked its client out', async () => {
    const all = new Clusters()
    const old = await all.start('a')
    const keys = Array.from({ length: 2_000 }, (_, at) => `key/${at}`)
    await all.run(Promise.all(keys.map((key) => old.put(key, ''))))
    await all.run(old.admin.changeUsers(ROOT))
    const source = await all.backup(old)
    const kv = await all.start('x')
    await all.serve('x', 'x')
    await all.run((await all.client('x')).restore(source))
    expect(await all.run(kv.count())).toBe(keys.length)
  })

  test('gives an anonymous client only the permissions of a restore, until it is idle', async () => {
    const { all, source } = await backedUp()
    const kv = await all.start('x')
    await all.serve('x', 'x')
    const client = await all.client('x')
    await all.run(
      new Promise<void>((resolve) => {
        async function* stalling(): AsyncGenerator<Uint8Array> {
          for await (const chunk of source()) {
            if (kv.access.isOn) await new Promise(() => resolve())
            yield chunk
          }
        }
        outcomeOf(client.restore(stalling, { skip: ['notes'] }))
      }),
    )
    // Only an open store shows that the client may write.
    await all.run(kv.admin.abandonRestore())
    await all.run(client.put('k', '1'))
    const batched = Promise.allSettled([client.put('k', '1'), client.increment('k')])
    expect(await all.run(batched)).toMatchObject([
      { status: 'fulfilled' },
      { reason: UNAUTHORIZED },
    ])
    for (const call of [
      () => client.get('k'),
      () => client.increment('k'),
      () => client.admin.users(),
      () => client.admin.drain('x'),
    ])
      await expect(all.run<unknown>(call())).rejects.toMatchObject(UNAUTHORIZED)
    await pass(all.clock, 300_000, 5_000)
    await expect(all.run(client.put('k', '2'))).rejects.toMatchObject(UNAUTHORIZED)
  })

  test('changes nothing if the target lacks a section or has its data, and reports a skipped section', async () => {
    const { all, source } = await backedUp()
    const kv = await all.start('x')
    await expect(all.run(kv.restore(source))).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      details: { missing: ['notes'] },
    })
    await notesOn(all, 'x', ['newer'])
    await expect(all.run(kv.restore(source))).rejects.toMatchObject({ code: 'CONFLICT' })
    expect([kv.access.isOn, await all.run(kv.count())]).toEqual([false, 0])
    expect(storeOf(kv).replica(0)?.machine.revision).toBeLessThan(100)
    const { warnings } = await all.run(kv.restore(source, { skip: ['notes'] }))
    expect(warnings).toEqual(['the restore skipped notes, as requested'])
    const unmanaged = await all.start('y', { managed: undefined })
    await expect(all.run(unmanaged.restore(source, { skip: ['notes'] }))).rejects.toMatchObject({
      details: { missing: ['users'] },
    })
  })

  test('replaces an existing user only if it is named, also the user who restores', async () => {
    const { all, source } = await backedUp()
    const kv = await all.start('x')
    await notesOn(all, 'x')
    await all.run(
      kv.admin.changeUsers({
        type: 'add',
        name: 'root',
        admin: true,
        password: { id: 'p2', hash: 'y' },
      }),
    )
    await all.serve('x', 'x', { ...root, credential: 'p2' })
    const client = await all.client('x')
    expect((await all.run(client.restore(source))).warnings).toEqual([
      expect.stringMatching(/keep.*: root$/),
      expect.stringMatching(/--users.*: app$/),
    ])
    expect([kv.access.passwordOf('root')?.id, kv.access.has('app')]).toEqual(['p2', false])
    await all.run(client.restore(source, { overwrite: true, users: ['root'] }))
    expect(kv.access.passwordOf('root')?.id).toBe('p1')
  })

  test('does not roll back the metadata of a running service from a backup of plain keys', async () => {
    const all = new Clusters()
    const kv = await all.start('a')
    await all.run(kv.put('notes/index', 'old'))
    const source = await all.backup(kv)
    await notesOn(all, 'a')
    await all.run(kv.put('notes/index', 'new'))
    const { warnings } = await all.run(kv.restore(source, { overwrite: true }))
    expect(warnings).toEqual([expect.stringContaining('skipped the metadata')])
    expect((await all.run(kv.get('notes/index')))?.text()).toBe('new')
  })
})
