// The calls of a blob store, their arguments, and the formats that later releases must keep.
import { getEventListeners } from 'node:events'
import { Readable } from 'node:stream'
import { QuorateError, decode, encode } from '@quorate/core'
import { describe, expect, it } from 'vitest'
import type { BlockRequest } from '../src/blocks/wire.ts'
import { requestCodec } from '../src/blocks/wire.ts'
import type { BlobInfo, BlobListOptions } from '../src/index.ts'
import { content, digestOf, readDigest, sha256 } from './support/content.ts'
import { startWorld } from './support/world.ts'

const alone = { hosts: ['a'], blobs: { replicas: 1 } }
const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: Error & { code?: string }) => error.code ?? error.name,
  )

describe('blobs', () => {
  it('returns every size and range around the borders of chunks and blocks', async () => {
    using world = await startWorld()
    const borders = [0, 1, 700, 1023, 1024, 1025, 2048, 2500]
    for (const size of borders) {
      const bytes = content(1, size)
      const info = await world.put('f', [bytes.subarray(0, 3), Buffer.alloc(0), bytes.subarray(3)])
      expect(info).toMatchObject({ sizeBytes: size, sha256: sha256(bytes) })
      expect(await world.read('f')).toBe(sha256(bytes))
    }
    for (const start of [...borders, 3000]) {
      for (const end of [...borders, 9000].filter((at) => at >= start)) {
        const read = await world.run(readDigest(world.on('b'), 'f', { start, end }))
        expect(read, `${start} to ${end}`).toBe(sha256(content(1, 2500).subarray(start, end)))
      }
    }
  })

  it('lets one of several conditional writes win, and never repeats a version', async () => {
    using world = await startWorld()
    const puts = world.ids.map((id) => codeOf(world.on(id).put('f', id, { ifVersion: 0 })))
    const codes = await world.run(Promise.all(puts))
    expect(codes.toSorted()).toEqual(['CONFLICT', 'CONFLICT', 'ok'])
    expect(await world.read('f')).toBe(sha256(world.ids[codes.indexOf('ok')]!))
    const blobs = world.on('b')
    const { version } = (await world.run(blobs.stat('f')))!
    expect(await world.run(codeOf(blobs.delete('f', { ifVersion: version + 1 })))).toBe('CONFLICT')
    expect(await world.run(blobs.delete('f', { ifVersion: version }))).toBe(true)
    expect(await world.run(blobs.delete('f'))).toBe(false)
    expect(await world.read('f')).toBeUndefined()
    expect((await world.put('f', 'new')).version).toBeGreaterThan(version)
  })

  it('lists names as text, in byte order', async () => {
    using world = await startWorld(alone)
    const names = ['../../x', '__proto__', 'a/\0', 'a/{b}', 'a/é', '\uFEFFb', '😀'.repeat(256)]
    for (const name of names.toReversed()) await world.put(name, name)
    const list = (options?: BlobListOptions): Promise<unknown[]> =>
      world.run(
        Readable.from(world.on('a').list(options))
          .map(({ name }: BlobInfo) => name)
          .toArray(),
      )
    expect(await list()).toEqual(names)
    expect(await list({ prefix: 'a/', start: 'a/b' })).toEqual(['a/{b}', 'a/é'])
    expect(await list({ prefix: 'a/', start: 'b' })).toEqual([])
  })

  it('keeps the old blob when a body fails, stalls until an abort, or outlasts the store', async () => {
    using world = await startWorld(alone)
    const stop = new AbortController()
    await world.put('f', 'old', { signal: stop.signal })
    expect(getEventListeners(stop.signal, 'abort')).toEqual([])
    async function* body(then: () => unknown): AsyncGenerator<Uint8Array> {
      yield content(1, 1500)
      then()
      await new Promise(() => {})
    }
    expect(
      await codeOf(
        world.put(
          'f',
          body(() => JSON.parse('')),
        ),
      ),
    ).toBe('SyntaxError')
    expect(
      await codeOf(
        world.put(
          'f',
          body(() => stop.abort()),
          { signal: stop.signal },
        ),
      ),
    ).toBe('ABORTED')
    const refused = Readable.from(body(() => {}))
    expect(await codeOf(world.put('f', refused, { ifVersion: 0 }))).toBe('CONFLICT')
    expect(refused.destroyed).toBe(true)
    const unread = await world.run(world.on('a').get('f'))
    expect(
      await codeOf(
        world.put(
          'f',
          body(() => world.on('a').close()),
        ),
      ),
    ).toBe('CLOSED')
    expect(await codeOf(digestOf(unread!.body))).toBe('CLOSED')
    await world.reopen('a')
    await world.collect()
    expect([await world.read('f')]).toEqual(world.files())
    expect(world.files()).toEqual([sha256('old')])
  })

  it('refuses a stream that an earlier put or the caller has consumed', async () => {
    using world = await startWorld(alone)
    await world.put('f', 'old')
    const chunks = [content(1, 1024), content(2, 10)]
    const web = (): ReadableStream<Uint8Array> => ReadableStream.from(chunks)
    for (const body of [Readable.from(chunks), web(), chunks.values()]) {
      expect(await codeOf(world.put('f', body, { ifVersion: 0 }))).toBe('CONFLICT')
      expect(await codeOf(world.put('f', body))).toBe('INVALID_ARGUMENT')
    }
    for (const body of [Readable.from(chunks), web()]) {
      await digestOf(body)
      expect(await codeOf(world.put('f', body))).toBe('INVALID_ARGUMENT')
    }
    expect(await world.read('f')).toBe(sha256('old'))
    for (const body of [chunks, chunks, Readable.from([])])
      expect(await codeOf(world.put('f', body))).toBe('ok')
  })

  it('reports an unknown outcome for the commit, and for no earlier write', async () => {
    using world = await startWorld(alone)
    for (const code of ['OUTCOME_UNKNOWN', 'SESSION_EXPIRED'] as const) {
      for (const [field, expected] of [
        ['"pending"', 'UNAVAILABLE'],
        ['"blob"', 'OUTCOME_UNKNOWN'],
      ] as const) {
        world.onStep = (_, step) => {
          if (step.includes(field)) throw new QuorateError(code, 'injected')
        }
        expect(await codeOf(world.put('f', 'x'))).toBe(expected)
      }
    }
  })

  it('refuses invalid arguments and options', async () => {
    using world = await startWorld(alone)
    const blobs = world.on('a')
    const calls: Record<string, (() => Promise<unknown>)[]> = {
      INVALID_ARGUMENT: [() => blobs.put('', ''), () => blobs.stat('\ud800')],
      LIMIT_EXCEEDED: [
        () => blobs.get('é'.repeat(513)),
        () => blobs.put('f', '', { type: 'x'.repeat(257) }),
      ],
      TypeError: [
        () => blobs.put('f', null as never),
        () => blobs.put('f', ['x'] as never),
        () => blobs.delete(1 as never),
      ],
      CONFLICT: [() => world.open('a'), () => blobs.removeHost('a')],
      INVALID_OPTIONS: [
        () => blobs.get('f', { start: 2, end: 1 }),
        () => blobs.get('f', { start: NaN }),
        () => blobs.put('f', '', { ifversion: 1 } as never),
        () => world.open('a', { blockBytes: 1 }),
        () => world.open('a', { name: 'a/b' }),
        () => world.open('a', { replicasMin: 2 }),
      ],
    }
    for (const [code, list] of Object.entries(calls)) {
      for (const call of list)
        expect([String(call), await world.run(codeOf(call()))]).toEqual([String(call), code])
    }
  })

  it('keeps its blobs when an application deletes all keys', async () => {
    using world = await startWorld(alone)
    await world.put('f', 'precious')
    await world.run(world.kv().deleteRange({ start: '' }))
    const deletion = world.kv().delete('blobs/default/name/f')
    expect(await world.run(codeOf(deletion))).toBe('INVALID_ARGUMENT')
    await world.collect()
    expect(await world.run(world.on('a').stat('f'))).toMatchObject({ sizeBytes: 8 })
  })

  it('deletes no block on the word of missing, foreign or unreadable metadata', async () => {
    using world = await startWorld(alone)
    await world.put('f', 'precious')
    const asBlobStore: object = { [Symbol.for('quorate.writesBlobMetadata')]: true }
    await world.run(world.kv().put('blobs/default/name/f', '{}', asBlobStore))
    expect(await codeOf(world.collect())).toBe('MALFORMED')
    await world.run(world.kv().deleteRange({ prefix: 'blobs/default/' }))
    expect(await codeOf(world.maintain())).toBe('CLUSTER_MISMATCH')
    expect(await codeOf(world.reopen('a'))).toBe('CLUSTER_MISMATCH')
    await world.reopen('a', { directory: '/other' })
    expect(await codeOf(world.reopen('a'))).toBe('CLUSTER_MISMATCH')
    await world.run(world.kv().put('blobs/default/store', '{"format":2}', asBlobStore))
    expect(await codeOf(world.reopen('a'))).toBe('STORAGE_VERSION_MISMATCH')
    world.disk('a').unlink('/blobs/IDENTITY')
    expect(await codeOf(world.reopen('a'))).toBe('STORAGE_CORRUPT')
    expect(world.files()).toEqual([sha256('precious')])
  })

  it('keeps the format of records and requests', async () => {
    using world = await startWorld(alone)
    const { name, ...info } = await world.put('f', 'x', { type: 'text/plain' })
    const hash = sha256('x')
    const reference = { name, upload: 'id2', hash }
    const records = {
      store: { format: 1, id: 'id1', replicas: 1, hosts: [{ id: 'a', weight: 1 }] },
      'name/f': {
        pending: [],
        blob: { ...info, type: 'text/plain', upload: 'id2', blockBytes: 1024 },
      },
      'part/id2/0': reference,
      [`ref/${hash}/id2`]: reference,
      'lease/id2': {},
    }
    const found = await world.run(
      world.kv().getMany(Object.keys(records).map((key) => `blobs/default/${key}`)),
    )
    expect(found.map((entry): unknown => JSON.parse(entry!.text()))).toEqual(Object.values(records))
    const requests: [BlockRequest, string][] = [
      [{ kind: 'read', hash, offset: 5, length: 128 }, `0100${hash}058001`],
      [{ kind: 'store', hash }, `0101${hash}`],
      [{ kind: 'confirm', hash }, `0102${hash}`],
      [{ kind: 'has', hashes: [hash] }, `010301${hash}`],
      [{ kind: 'drained' }, '0104'],
      [{ kind: 'maintain' }, '0105'],
    ]
    for (const [request, hex] of requests)
      expect(Buffer.from(encode(requestCodec, request)).toString('hex')).toBe(hex)
    const read = async (hex: string): Promise<unknown> =>
      decode(requestCodec, Buffer.from(hex, 'hex'))
    expect(await codeOf(read(`0201${hash}`))).toBe('NOT_SUPPORTED')
    expect(await codeOf(read(`0100${hash}00ffffff7f`))).toBe('MALFORMED')
  })
})
