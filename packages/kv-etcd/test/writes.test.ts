// Writes that a member does not answer or refuses, and options that cannot be right.
import { getEventListeners } from 'node:events'
import type { ServerHttp2Stream } from 'node:http2'
import { describe, expect, test } from 'vitest'
import { CallTime } from '../src/call-time.ts'
import { Client } from '../src/client.ts'
import { connect } from '../src/index.ts'
import { txnResponse } from '../src/messages.ts'
import { MEMBERS } from '../src/methods.ts'
import { header, member, reply } from './support/member.ts'

const refuse = (stream: ServerHttp2Stream, status: number, message: string): void =>
  stream.respond({ 'grpc-status': `${status}`, 'grpc-message': message }, { endStream: true })

describe('a write', () => {
  test('without an answer may have been done, and is not repeated', async () => {
    const silent = await member(() => {})
    const store = await connect({ addresses: [silent.address] })
    const write = store.put('k', 'v', { timeoutMs: 50 })
    await expect(write).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    const stop = new AbortController()
    const aborted = store.put('k', 'v', { signal: stop.signal })
    while (silent.calls < 2) await new Promise((resolve) => setImmediate(resolve))
    stop.abort()
    await expect(aborted).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    expect(silent.calls).toBe(2)
    await store.close()
    silent.close()
  })

  test('whose connection broke may have been done', async () => {
    const breaking = await member((stream) => stream.session?.destroy())
    const store = await connect({ addresses: [breaking.address] })
    await expect(store.put('k', 'v')).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    expect(breaking.calls).toBe(1)
    await store.close()
    breaking.close()
  })

  test('that a member without a leader has refused is repeated', async () => {
    const alone = await member((stream, call) => {
      if (call < 3) refuse(stream, 14, 'etcdserver: no leader')
      else reply(stream, txnResponse.encode({ header, succeeded: true }))
    })
    const store = await connect({ addresses: [alone.address] })
    expect(await store.put('k', 'v')).toEqual({ version: 5 })
    expect(alone.calls).toBe(3)
    await store.close()
    alone.close()
  })

  test('is not what only reads: that is repeated', async () => {
    const breaking = await member((stream, call) => {
      if (call === 1) stream.session?.destroy()
      else reply(stream, txnResponse.encode({ header, succeeded: true, responses: [{} as never] }))
    })
    const store = await connect({ addresses: [breaking.address] })
    const { results } = await store.transact({ do: [{ type: 'get', key: 'k' }] })
    expect([results, breaking.calls]).toEqual([[{ type: 'get', entry: undefined }], 2])
    await store.close()
    breaking.close()
  })

  test('for which there is no space says what to do', async () => {
    const full = await member((stream) =>
      refuse(stream, 8, 'etcdserver: mvcc: database space exceeded'),
    )
    const store = await connect({ addresses: [full.address] })
    // etcd may store the write that exceeds its quota. Later writes are not sent.
    await expect(store.put('k', 'v')).rejects.toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      message: expect.stringContaining('--quota-backend-bytes'),
    })
    await expect(store.put('k', 'v')).rejects.toMatchObject({
      code: 'NO_SPACE',
      message: expect.stringContaining('--quota-backend-bytes'),
    })
    await store.close()
    full.close()
  })

  test('with a controller in place of its signal is never sent', async () => {
    const willing = await member((stream) =>
      reply(stream, txnResponse.encode({ header, succeeded: true })),
    )
    const store = await connect({ addresses: [willing.address] })
    const options = { signal: new AbortController() as unknown as AbortSignal }
    await expect(store.put('k', 'v', options)).rejects.toThrow(TypeError)
    await expect(store.put('k', 'v', options)).rejects.toThrow(TypeError)
    expect(willing.calls).toBe(0)
    await store.close()
    willing.close()
  })
})

test('status rejects with UNAUTHORIZED if members report it to admins only', async () => {
  const strict = await member((stream, _call, path) => {
    if (path.endsWith('/Status')) refuse(stream, 7, 'etcdserver: permission denied')
    else reply(stream, new Uint8Array(0))
  })
  const store = await connect({ addresses: [strict.address] })
  await expect(store.status()).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  await store.close()
  strict.close()
})

test('a call that fails stops the requests that it has sent in parallel', async () => {
  const silent = await member(() => {})
  const client = new Client({ addresses: [silent.address], tls: {} })
  const parallel: Promise<unknown>[] = []
  const failed = client.within({ what: 'status' }, (time) => {
    parallel.push(client.call(MEMBERS, {}, time))
    return Promise.all([...parallel, Promise.reject(new Error('refused'))])
  })
  await expect(failed).rejects.toThrow('refused')
  await client.close()
  silent.close()
  await expect(Promise.all(parallel)).rejects.toMatchObject({ name: 'QuorateError' })
})

test.each([null, 'abort', {}])('a call with the signal %o leaves no listener', (none) => {
  const closed = new AbortController().signal
  const call = { what: 'put', signal: none as AbortSignal }
  expect(() => new CallTime(call, closed)).toThrow(TypeError)
  expect(getEventListeners(closed, 'abort')).toEqual([])
})

test.each([
  [{ addresses: [] }],
  [{ addresses: ['127.0.0.1:2379'] }],
  [{ addresses: ['http://127.0.0.1:2379/v3'] }],
  [{ addresses: ['http://127.0.0.1:1'], password: 'x' }],
  [{ addresses: ['http://127.0.0.1:1'], dialer: {} }],
  [{ addresses: ['http://127.0.0.1:1'], tls: { cacert: '' } }],
  [{ addresses: ['http://127.0.0.1:1'], strictHelpers: 'yes' }],
])('the options %j are refused', async (options) => {
  await expect(connect(options as never)).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
})
