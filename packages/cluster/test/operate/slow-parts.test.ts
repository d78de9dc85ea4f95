// Parts that close slowly or never, and the option that logs unhandled rejections.
import { EventEmitter } from 'node:events'
import { silentLogger } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, test } from 'vitest'
import { closeParts, named } from '../../src/operate/close-parts.ts'
import { operatedHosts } from './operated-hosts.ts'

const hung = { close: () => new Promise<void>(() => {}) }
const fakeProcess = () => Object.assign(new EventEmitter(), { exit() {} })

test('without partTimeoutMs, a slow part is logged, and the host stays open until the part has closed', async () => {
  const { clock, messages, run, on } = await operatedHosts(['a'], 1)
  const { ops, host } = on('a')
  const closed: string[] = []
  ops.add({ close: async () => void closed.push('pool') })
  const flush = (done: () => void): unknown =>
    clock.setTimer(30_000, () => (closed.push('queue'), done()))
  ops.add({ close: () => new Promise<void>(flush) })
  const closing = ops.close().then(() => closed.push('shutdown'))
  await clock.advance(29_000)
  expect([host.status, messages.at(-1)]).toEqual(['open', 'a part has not closed yet'])
  await run(closing)
  expect([host.status, closed]).toEqual(['closed', ['queue', 'pool', 'shutdown']])
})

test.each(['partTimeoutMs', 'the limit that process implies', 'an abort'])(
  'after %s, the rest closes without a hung part',
  async (by) => {
    const options = {
      ...(by === 'partTimeoutMs' && { partTimeoutMs: 100 }),
      ...(by.includes('process') && { process: fakeProcess() }),
    }
    const { run, on } = await operatedHosts(['a'], 1, { options })
    const { ops, host } = on('a')
    let isClosed = false
    ops.add({ close: async () => void (isClosed = true) })
    ops.add({ ...hung, name: 'pool' })
    const closing = ops.close(by === 'an abort' ? { signal: AbortSignal.abort() } : {})
    const error = await run(closing.catch((thrown: Error) => thrown.message))
    expect([isClosed, host.status]).toEqual([true, 'closed'])
    expect(error).toBe(
      by === 'an abort' ? undefined : 'pool (add #2) did not close within partTimeoutMs',
    )
  },
)

test("a part that waits for a hung disk is named, and the host's other parts close", async () => {
  const [clock, hurry] = [settlingClock(), new AbortController()]
  const events: unknown[] = []
  let finish = (): void => {}
  const table = { close: () => new Promise<void>((resolve) => (finish = resolve)) }
  const logger = { ...silentLogger, warn: ({ part }: { part?: string }) => events.push(part) }
  const open = [{ close: async () => void events.push('closed') }, named('the table', table)]
  const closing = closeParts({ host: { clock, logger } as unknown as Host, open }, hurry)
  const ended = closing.then(() => events.push('ended'))
  await clock.advance(21_000)
  expect(events).toEqual(['the table', 'closed'])
  hurry.abort()
  await clock.advance(10_000)
  expect(events).not.toContain('ended')
  finish()
  await ended
})

test.each([undefined, false])(
  'with process and logUnhandledRejections %s, the host handles rejections accordingly until it has closed',
  async (logUnhandledRejections) => {
    const process = fakeProcess()
    const options = { process, logUnhandledRejections }
    const { run, on } = await operatedHosts(['a'], 1, { options })
    expect(process.emit('unhandledRejection', new Error('stray'))).toBe(
      logUnhandledRejections ?? true,
    )
    await run(on('a').ops.close())
    expect(process.eventNames()).toEqual([])
  },
)
