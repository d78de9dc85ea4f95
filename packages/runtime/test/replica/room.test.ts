// A leader whose disk is full or nearly so: it looks for a member with room, until one leads or
// there is room again.
import { entry } from '@quorate/test-support/runtime/scripted-core'
import { describe, expect, it } from 'vitest'
import { ByteWriter, decodeUtf8, encodeUtf8, QuorateError } from '@quorate/core'
import { expectRejection } from '../support/expect-rejection.ts'
import type { ScriptedMember } from '../support/group.ts'
import { scriptedGroup } from '../support/group.ts'

/** What the core of a leader was asked to hand leadership to. */
function transfersOf({ core }: ScriptedMember): (string | undefined)[] {
  return core.inputs.flatMap((input) => (input.type === 'transferLeadership' ? [input.to] : []))
}

/** Makes transfers fail, as where the successor lags. */
function refuseTransfers({ core }: ScriptedMember): void {
  core.on('transferLeadership', ({ id }: { id: number }) => ({
    rejected: [{ id, code: 'TIMEOUT', reason: 'it lags' }],
  }))
}

async function refusedForSpace(member: ScriptedMember): Promise<void> {
  await expectRejection(member.replica.propose(encodeUtf8('x')), { code: 'NO_SPACE' })
}

describe('a leader on a disk that is nearly full', () => {
  it('transfers leadership to a member with room, again and again while that fails', async () => {
    const { clock, get } = await scriptedGroup('a', 'b', 'c')
    const a = get('a')
    refuseTransfers(a)
    a.storage.spaceLow = true
    get('b').storage.spaceLow = true
    await refusedForSpace(a)
    await clock.settle()
    expect(transfersOf(a)).toEqual(['c'])
    await clock.advance(5_000)
    await clock.advance(5_000)
    expect(transfersOf(a)).toEqual(['c', 'c', 'c'])
    a.core.on('transferLeadership', ({ id }: { id: number }) => {
      a.core.state = { ...a.core.state, role: 'follower', leader: 'c', epoch: 2 }
      return { completed: [{ id }], statusChanged: true }
    })
    await clock.advance(5_000)
    expect(transfersOf(a)).toHaveLength(4)
    await clock.advance(60_000)
    expect(transfersOf(a)).toHaveLength(4)
    expect(clock.timers).toBe(0)
  })

  it('lets pending proposals end first', async () => {
    const { clock, get } = await scriptedGroup('a', 'b')
    const a = get('a')
    const avoids: boolean[] = []
    a.core.avoidLeading = (avoid) => void avoids.push(avoid)
    let payloads: readonly Uint8Array[] = []
    a.core.on('propose', ({ commands }: { commands: readonly Uint8Array[] }) => {
      payloads = commands
      return {}
    })
    const pending = a.replica.propose(encodeUtf8('x'))
    await clock.settle()
    a.storage.spaceLow = true
    await refusedForSpace(a)
    await clock.advance(500)
    a.replica.receive('b', 'anything')
    expect([transfersOf(a), avoids]).toEqual([[], []])
    a.core.on('receive', () => ({ apply: payloads.map((payload) => entry(1, payload)) }))
    a.replica.receive('b', 'acknowledged')
    await clock.settle()
    expect(decodeUtf8(await pending)).toBe('x@1')
    expect([transfersOf(a), avoids]).toEqual([['b'], [true]])
  })

  it('waits two seconds for proposals that do not end', async () => {
    const { clock, get } = await scriptedGroup('a', 'b')
    const a = get('a')
    a.core.on('propose', () => ({}))
    a.replica.propose(encodeUtf8('x')).catch(() => undefined)
    await clock.settle()
    a.storage.spaceLow = true
    await refusedForSpace(a)
    await clock.advance(1_999)
    expect(transfersOf(a)).toEqual([])
    await clock.advance(1)
    expect(transfersOf(a)).toEqual(['b'])
  })

  it('looks again each time it is elected', async () => {
    const { clock, get } = await scriptedGroup('a', 'b')
    const a = get('a')
    a.core.on('transferLeadership', ({ id }: { id: number }) => {
      a.core.state = { ...a.core.state, role: 'follower', leader: 'b' }
      return { completed: [{ id }], statusChanged: true }
    })
    a.follow('b')
    a.storage.spaceLow = true
    for (let elections = 0; elections < 3; elections++) {
      a.lead()
      await clock.settle()
    }
    expect(transfersOf(a)).toEqual(['b', 'b', 'b'])
  })

  it('keeps leading where no member has more room', async () => {
    const { clock, get } = await scriptedGroup('a', 'b')
    const a = get('a')
    for (const id of ['a', 'b']) get(id).storage.spaceLow = true
    await refusedForSpace(a)
    await clock.advance(20_000)
    expect(transfersOf(a)).toEqual([])
    get('b').storage.spaceLow = false
    await clock.advance(5_000)
    expect(transfersOf(a)).toEqual(['b'])
  })

  it('stops looking once it has room again', async () => {
    const { clock, get } = await scriptedGroup('a', 'b')
    const a = get('a')
    refuseTransfers(a)
    a.storage.spaceLow = true
    await refusedForSpace(a)
    await clock.settle()
    a.storage.spaceLow = false
    await clock.advance(60_000)
    expect(transfersOf(a)).toEqual(['b'])
    expect(clock.timers).toBe(0)
  })

  it('looks as soon as it comes to lead', async () => {
    const { clock, get } = await scriptedGroup('a', 'b')
    get('a').follow('b')
    get('b').storage.spaceLow = true
    get('b').lead()
    await clock.settle()
    expect(transfersOf(get('b'))).toEqual(['a'])
  })

  it('looks no more once it is closed', async () => {
    const { clock, get } = await scriptedGroup('a', 'b')
    const a = get('a')
    refuseTransfers(a)
    a.storage.spaceLow = true
    await refusedForSpace(a)
    await clock.settle()
    const closed = a.replica.close({ signal: AbortSignal.abort() })
    await clock.settle()
    await closed
    await clock.advance(60_000)
    expect(transfersOf(a)).toEqual(['b'])
    expect(clock.timers).toBe(0)
  })
})

describe('a follower on a disk that is nearly full', () => {
  it('says that it does not lead, since the leader may have room', async () => {
    const { clock, get } = await scriptedGroup('a', 'b')
    const b = get('b')
    b.storage.spaceLow = true
    const refused = expectRejection(b.replica.propose(encodeUtf8('x')), { code: 'NOT_LEADER' })
    await clock.settle()
    await refused
  })
})

describe('a leader on a full disk', () => {
  it('has no room again by the end of a write from before', async () => {
    const { clock, get } = await scriptedGroup('a')
    const a = get('a')
    a.storage.auto = false
    for (const seq of [1, 2]) {
      a.core.on('receive', () => ({ persist: { seq, append: [] } }))
      a.replica.receive('b', 'write')
    }
    a.storage.writes[1]?.reject(new QuorateError('NO_SPACE', 'full'))
    a.storage.writes[0]?.resolve()
    await clock.settle()
    expect(a.host.health().reasons).toMatchObject([{ code: 'DISK_FULL' }])
    await Promise.all([a.host.close(), clock.settle()])
    expect(clock.timers).toBe(0)
  })

  it('transfers leadership to a member whose disk is not, again while that fails', async () => {
    const { clock, get } = await scriptedGroup('a', 'b')
    const a = get('a')
    refuseTransfers(a)
    a.storage.auto = false
    a.core.on('receive', () => ({ persist: { seq: 1, append: [] } }))
    a.replica.receive('b', 'write')
    a.core.on('receive', () => ({}))
    a.storage.writes[0]?.reject(new QuorateError('NO_SPACE', 'full'))
    await clock.settle()
    expect(transfersOf(a)).toEqual(['b'])
    await clock.advance(5_000)
    expect(transfersOf(a)).toEqual(['b', 'b'])
  })
})

describe('a transfer that is asked for', () => {
  it('does not go to a host that should not lead', async () => {
    const { clock, get } = await scriptedGroup('a', 'b', 'c')
    const a = get('a')
    a.core.on('transferLeadership', ({ id }: { id: number }) => ({ completed: [{ id }] }))
    const transfer = async (to: string): Promise<unknown> => {
      const asked = a.replica.transferLeadership(to).then(
        () => 'done',
        (error: unknown) => (error as QuorateError).code,
      )
      await clock.settle()
      return asked
    }
    get('b').storage.spaceLow = true
    const drained = get('c').host.drain()
    await clock.settle()
    await drained
    expect([await transfer('b'), await transfer('c')]).toEqual(['CONFLICT', 'CONFLICT'])
    expect(transfersOf(a)).toEqual([])
    get('b').storage.spaceLow = false
    expect(await transfer('b')).toBe('done')
    // Where none has room, it makes no difference who leads.
    for (const id of ['a', 'b']) get(id).storage.spaceLow = true
    expect(await transfer('b')).toBe('done')
    expect(transfersOf(a)).toEqual(['b', 'b'])
  })

  it('is left to the core where the host gives no answer', async () => {
    const { clock, wires, get } = await scriptedGroup('a', 'b')
    const a = get('a')
    a.core.on('transferLeadership', ({ id }: { id: number }) => ({ completed: [{ id }] }))
    wires.lose = () => true
    const asked = a.replica.transferLeadership('b')
    await clock.advance(1_000)
    await asked
    expect(transfersOf(a)).toEqual(['b'])
  })
})

it('a host says whether it can lead in the bytes that released hosts read', async () => {
  const { host, storage } = (await scriptedGroup('a')).get('a')
  const ask = async (group: string): Promise<number[]> => {
    const writer = new ByteWriter()
    writer.text(group)
    return [...(await host.call('a', 'quorate-handover', writer.finish()))]
  }
  const answers = [await ask('none'), await ask('g')]
  storage.spaceLow = true
  answers.push(await ask('g'))
  await host.drain()
  expect([...answers, await ask('g'), await ask('none')]).toEqual([[0], [1], [2], [3], [3]])
})

describe('a host that leaves', () => {
  it('closes although its transfer is refused', async () => {
    const { clock, get } = await scriptedGroup('a', 'b')
    const a = get('a')
    refuseTransfers(a)
    await Promise.all([a.host.close(), clock.settle()])
    expect([transfersOf(a), a.host.status]).toEqual([['b'], 'closed'])
  })

  it.each([
    ['in time although another voter is silent', { b: Infinity, c: 0 }, 500],
    ['also where all answers take most of the time', { b: 800, c: 700 }, 800],
  ])('transfers leadership %s', async (_name, delays: Record<string, number>, ms) => {
    const { clock, wires, get } = await scriptedGroup('a', 'b', 'c')
    get('b').storage.spaceLow = true
    wires.lose = ({ from, to, frame }) => {
      const delayMs = delays[from] ?? 0
      if (delayMs < Infinity) clock.setTimer(delayMs, () => wires.inject(from, to, frame))
      return true
    }
    void get('a').host.drain()
    await clock.advance(ms)
    expect(transfersOf(get('a'))).toEqual(['c'])
  })

  it('transfers leadership to a member with room before one without, and to one without before none', async () => {
    for (const [cramped, expected] of [
      [['b'], 'c'],
      [['b', 'c'], 'b'],
    ] as const) {
      const { clock, get } = await scriptedGroup('a', 'b', 'c')
      for (const id of cramped) get(id).storage.spaceLow = true
      const drained = get('a').host.drain()
      await clock.advance(2_000)
      await drained
      expect(transfersOf(get('a'))[0]).toBe(expected)
    }
  })
})
