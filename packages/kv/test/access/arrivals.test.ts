// The first user and changes of hosts at the leader of the map: each is checked against all that precedes it in the
// log, also a proposal whose time has run out, and one of another leader.
import type { HostState } from '@quorate/cluster'
import { encodeChange } from '@quorate/cluster/internal'
import { QuorateError, silentLogger } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { shardMapMachine } from '../../src/placement/map/shard-map-machine.ts'
import { UserKeeper } from '../../src/placement/reconcile/user-keeper.ts'
import type { UserKeeperContext } from '../../src/placement/reconcile/user-keeper.ts'
import { ROOT } from '../support/users.ts'

/** The leader of a map with the host `a`. The host `mute` never responds. */
class Leader {
  readonly machine = shardMapMachine({
    version: 1,
    shards: [{ epoch: 1, voters: ['a'] }],
    hosts: { a: 'active' },
    paused: false,
  })
  /** Whether proposals stay in the log beyond their time. Read barriers pass: they need no disk. */
  isSlow = false
  /** Runs while a host is asked for its promise. */
  onAsk = async (): Promise<void> => {}
  #epoch = 1
  #appliedIndex = 0
  readonly #log: Uint8Array[] = []
  readonly #replica = {
    consensus: () => ({
      epoch: this.#epoch,
      lastIndex: this.#log.length,
      appliedIndex: this.#appliedIndex,
    }),
    readBarrier: async () => this.#appliedIndex,
    propose: (payload: Uint8Array) => this.#propose(payload),
  }
  readonly #keeper = new UserKeeper({
    store: {
      host: { id: 'a', clock: new ManualClock(), logger: silentLogger, reachable: () => true },
      timeMs: () => 0,
    },
    mark: { exists: false },
    placement: () => this.machine.placement,
    held: () => undefined,
    map: () => ({ replica: this.#replica, machine: this.machine }),
    ask: async (host: string) => {
      if (host === 'mute') throw new QuorateError('TIMEOUT', 'it has not responded')
      await this.onAsk()
    },
  } as unknown as UserKeeperContext)

  /** The number of users, and the hosts. */
  get state(): readonly [number, readonly string[]] {
    return [this.machine.users.users.length, Object.keys(this.machine.placement.hosts)]
  }

  addUser(): Promise<string> {
    const request = { op: 'user-change', change: ROOT, operation: 'o1' } as const
    return outcomeOf(this.#keeper.answer(request, 1_000))
  }

  set(id: string, state: HostState | 'gone'): Promise<string> {
    return outcomeOf(
      this.#keeper.admit({ type: 'host', id, state }, 1_000, (_, command) =>
        this.#propose(encodeChange(command)),
      ),
    )
  }

  /** Another host leads and commits a change; then this one leads again. */
  async interrupt(payload: Uint8Array): Promise<void> {
    this.#epoch += 2
    await this.#propose(payload)
  }

  async #propose(payload: Uint8Array): Promise<Uint8Array> {
    this.#log.push(payload)
    if (this.isSlow) throw new QuorateError('OUTCOME_UNKNOWN', 'it may still be applied')
    const commands = this.#log.map((entry, at) => ({ index: at + 1, payload: entry }))
    const results = this.machine.apply(commands.slice(this.#appliedIndex))
    this.#appliedIndex = this.#log.length
    return results.at(-1) as Uint8Array
  }
}

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'ok',
    (error: QuorateError) => error.code,
  )
}

async function timeOut(leader: Leader, call: () => Promise<string>): Promise<void> {
  leader.isSlow = true
  expect(await call()).toBe('OUTCOME_UNKNOWN')
  leader.isSlow = false
}

test('a silent host does not join after a first user that has timed out', async () => {
  const leader = new Leader()
  await timeOut(leader, () => leader.addUser())
  expect(await leader.set('mute', 'active')).toBe('NOT_SUPPORTED')
  expect(leader.state).toEqual([1, ['a']])
})

test('no first user follows the join of a silent host that has timed out', async () => {
  const leader = new Leader()
  await timeOut(leader, () => leader.set('mute', 'active'))
  expect(await leader.addUser()).toBe('NOT_SUPPORTED')
  expect(leader.state).toEqual([0, ['a', 'mute']])
})

test('a drain does not bring back a host whose leave has timed out', async () => {
  const leader = new Leader()
  await leader.set('b', 'active')
  await timeOut(leader, () => leader.set('b', 'gone'))
  expect(await leader.set('b', 'draining')).toBe('ok')
  expect(leader.state).toEqual([0, ['a']])
})

test('waiting for a proposal that has timed out changes nothing in the map', async () => {
  const leader = new Leader()
  await timeOut(leader, () => leader.addUser())
  expect(await leader.addUser()).toBe('ok')
  expect([leader.machine.placement.version, leader.machine.users.version]).toEqual([2, 1])
})

test('no first user follows a join at another leader, while the hosts were asked', async () => {
  const leader = new Leader()
  leader.onAsk = () => leader.interrupt(encodeChange({ type: 'host', id: 'mute', state: 'active' }))
  expect(await leader.addUser()).toBe('UNAVAILABLE')
  leader.onAsk = async () => {}
  expect(await leader.addUser()).toBe('NOT_SUPPORTED')
  expect(leader.state).toEqual([0, ['a', 'mute']])
})
