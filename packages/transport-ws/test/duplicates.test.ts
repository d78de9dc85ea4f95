// Tests which process keeps the connection when two processes claim the same host ID. A hello is
// the handshake message that identifies a process and its disk. A dial gets `CONFLICT` while the
// connected process may still be running, and `UNAUTHORIZED` once it is known to be running.
import type { QuorateError } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import type { Channel } from '../src/channel.ts'
import { Duplicates } from '../src/duplicates.ts'
import type { Hello } from '../src/wire.ts'

function hello(run: number, store: string): Hello {
  return { from: 'c', instance: Uint8Array.of(run), store } as Partial<Hello> as Hello
}

/**
 * Simulates a process that dials with the hello `dialer` at each of the times in `timesMs`. Process
 * 1 on `disk-1` is already connected with the same host ID, and responds to pings if `isResponding`
 * is true. Returns `'accepted'` or the error code for each dial.
 */
function verdicts(dialer: Hello, isResponding: boolean, timesMs: readonly number[]): string[] {
  const clock = new ManualClock(setImmediate)
  const duplicates = new Duplicates(clock, 1_000)
  const channel = {
    peer: { hello: hello(1, 'disk-1') },
    bytesRead: 0,
    ping: () => void (channel.bytesRead += Number(isResponding)),
  }
  return timesMs.map((atMs) => {
    clock.advance(atMs - clock.now())
    try {
      duplicates.check(channel as unknown as Channel, dialer)
      return 'accepted'
    } catch (error) {
      return (error as QuorateError).code
    }
  })
}

test('a second dial by an already connected process is not refused as a duplicate', () => {
  expect(verdicts(hello(1, 'disk-1'), true, [0])).toEqual(['accepted'])
})

test.each([
  ['the same disk', 'disk-1'],
  ['a different disk', 'disk-2'],
])(
  'a second process with the same host ID and %s is refused while the first responds to pings',
  (_name, disk) => {
    expect(verdicts(hello(2, disk), true, [0, 100, 60_000])).toEqual([
      'CONFLICT',
      'UNAUTHORIZED',
      'UNAUTHORIZED',
    ])
  },
)

test('a process restarted on the same disk replaces its old connection after one second of silence', () => {
  expect(verdicts(hello(2, 'disk-1'), false, [0, 999, 1_000])).toEqual([
    'CONFLICT',
    'CONFLICT',
    'accepted',
  ])
})

test('after a peer refuses a process as a duplicate and then restarts, the process temporarily refuses to connect to it', () => {
  const clock = new ManualClock(setImmediate)
  const duplicates = new Duplicates(clock, 1_000)
  const [refusing, restarted] = [hello(1, 'disk-1'), hello(2, 'disk-1')]
  duplicates.onRefused(refusing)
  clock.advance(2_999)
  duplicates.checkOwnTurn(refusing)
  expect(() => duplicates.checkOwnTurn(restarted)).toThrow('another process')
  clock.advance(1)
  duplicates.checkOwnTurn(restarted)
})

test('a process on a different disk cannot replace a connected process, even after eight seconds of silence', () => {
  expect(verdicts(hello(2, 'disk-2'), false, [0, 8_000])).toEqual(['CONFLICT', 'CONFLICT'])
})
