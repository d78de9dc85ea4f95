// The engine of the lab: what it does to a store, what it shows of it, and that a run is decided by its
// settings and commands alone.
import { isQuorateError } from '@quorate/core'
import { describe, expect, it } from 'vitest'
import type { Command } from '../src/engine/commands.ts'
import { readScript, writeScript } from '../src/engine/commands.ts'
import { History } from '../src/engine/history.ts'
import { Judge } from '../src/engine/judge.ts'
import type { Lab } from '../src/engine/lab.ts'
import { createLab } from '../src/engine/lab.ts'
import type { LabOptions } from '../src/engine/settings.ts'
import { ALGORITHMS } from '../src/engine/settings.ts'
import { SMALL, isLed, until } from './support.ts'

describe.each(ALGORITHMS)('a store over %s', (consensus) => {
  it('replaces a leader that is killed, and takes it back as a follower', async () => {
    const lab = await createLab({ ...SMALL, consensus })
    await until(lab, () => isLed(lab))
    const { leader, epoch } = lab.state().shards[0]!
    await lab.command({ kind: 'kill', host: leader! })
    await until(lab, () => isLed(lab))
    const after = lab.state().shards[0]!
    expect(after.leader).not.toBe(leader)
    expect(after.epoch).toBeGreaterThan(epoch)
    expect(lab.state().hosts.find(({ id }) => id === leader)?.state).toBe('down')
    await lab.command({ kind: 'restart', host: leader! })
    const replica = () => lab.state().shards[0]!.replicas.find(({ host }) => host === leader)
    await until(lab, () => replica()?.role === 'follower' && replica()!.appliedIndex > 0)
    expect(lab.verdict()).toMatchObject({ state: 'linearizable', why: undefined })
    expect(lab.state().load.done).toBeGreaterThan(0)
    lab.close()
  })

  it('is the same run again, in steps of any size, and from its script', async () => {
    const commands: readonly (readonly [number, Command])[] = [
      [1_500, { kind: 'kill', host: 'a' }],
      [2_000, { kind: 'network', name: 'lossy' }],
      [2_300, { kind: 'put', key: 'x', value: 'y' }],
      [2_700, { kind: 'restart', host: 'a' }],
      [3_000, { kind: 'add' }],
    ]
    const hashes: string[] = []
    let script: Lab['script'] = []
    for (const stepMs of [1, 100]) {
      const lab = await createLab({ ...SMALL, consensus })
      for (const [atMs, command] of commands) {
        while (lab.nowMs < atMs) await lab.advance(stepMs)
        await lab.command(command)
      }
      while (lab.nowMs < 4_000) await lab.advance(stepMs)
      hashes.push(lab.traceHash)
      script = lab.script
      lab.close()
    }
    const again = await createLab({ ...SMALL, consensus }, readScript(writeScript(script)))
    await again.advance(4_000)
    expect([hashes[1], again.traceHash]).toEqual([hashes[0], hashes[0]])
    again.close()
    const other = await createLab({ ...SMALL, consensus, seed: 8 }, script)
    await other.advance(4_000)
    expect(other.traceHash).not.toBe(hashes[0])
    other.close()
  })
})

describe('a store', () => {
  it('has no leader without a quorum, and one again when links are healed', async () => {
    const lab = await createLab({ ...SMALL, clients: 0 })
    await until(lab, () => isLed(lab))
    const links = ['ab', 'ac', 'bc'].map(([from, to]) => ({ from: from!, to: to! }))
    for (const link of links) await lab.command({ kind: 'cut', ...link })
    expect(lab.state().cuts).toHaveLength(3)
    await until(lab, () => lab.state().shards.every(({ leader }) => leader === undefined))
    for (const link of links) await lab.command({ kind: 'heal', ...link })
    await until(lab, () => isLed(lab))
    lab.close()
  })

  it('serves clients that found no host for a while', async () => {
    const all = (kind: string) => ['a', 'b', 'c'].map((host) => `${kind}.${host}`)
    const lab = await createLab(
      SMALL,
      readScript([...all('0.kill'), ...all('9000.restart')].join('~')),
    )
    await until(lab, () => lab.state().load.done > 0)
    expect(lab.nowMs).toBeGreaterThan(9_000)
    lab.close()
  })

  it('gives shards to a host that joins', async () => {
    const lab = await createLab({ ...SMALL, shards: 4, replicas: 2 })
    await until(lab, () => isLed(lab))
    await lab.command({ kind: 'add' })
    await until(lab, () => lab.state().shards.some(({ members }) => members.includes('d')))
    expect(lab.state().hosts.map(({ id }) => id)).toEqual(['a', 'b', 'c', 'd'])
    lab.close()
  })

  it('shows which messages are under way', async () => {
    const lab = await createLab({ ...SMALL, clients: 0 }, readScript('0.network.slow'))
    const seen = new Set<string>()
    await until(lab, () => {
      for (const { messages } of lab.flights())
        for (const { type, purpose } of messages) seen.add(`${purpose}/${type}`)
      return seen.has('replication/appendReply')
    })
    expect([...seen]).toEqual(
      expect.arrayContaining(['election/vote', 'election/voteReply', 'replication/append']),
    )
    lab.close()
  })

  it('writes a key by hand, whatever is in it', async () => {
    const lab = await createLab({ ...SMALL, clients: 0 })
    await lab.command({ kind: 'put', key: '<b>~.%', value: '"é"' })
    const texts = () => lab.state().happenings.map(({ text }) => text)
    await until(lab, () => texts().some((text) => text.startsWith('"<b>~.%" is ""é"", version ')))
    expect(readScript(writeScript(lab.script))).toEqual(lab.script)
    lab.close()
  })

  it('reads a key by hand on one host, and says where there is none', async () => {
    const lab = await createLab({ ...SMALL, clients: 0 }, readScript('0.put.x.1'))
    await until(lab, () => lab.state().happenings.some(({ text }) => text.startsWith('"x" is')))
    for (const reads of ['linearizable', 'local'] as const) {
      await lab.command({ kind: 'get', host: 'b', key: 'x', reads })
      await lab.command({ kind: 'get', host: 'b', key: 'y', reads })
      await lab.advance(100)
    }
    const texts = lab.state().happenings.map(({ text }) => text)
    expect(texts.filter((text) => text.startsWith('b reads')).toSorted()).toEqual([
      'b reads its own copy of "x": "1"',
      'b reads its own copy of "y": there is none',
      'b reads the newest "x": "1"',
      'b reads the newest "y": there is none',
    ])
    expect(readScript(writeScript(lab.script))).toEqual(lab.script)
    lab.close()
  })

  it('refuses what cannot be done, and does nothing then', async () => {
    const lab = await createLab({ ...SMALL, managed: false })
    await lab.advance(100)
    const refused = async (command: unknown, message: RegExp): Promise<void> => {
      await expect(lab.command(command as Command)).rejects.toThrow(message)
    }
    await refused({ kind: 'kill', host: 'f' }, /f does not run/)
    await refused({ kind: 'kill', host: 'zed' }, /there is no host "zed"/)
    await refused({ kind: 'restart', host: 'a' }, /a is not down/)
    await refused({ kind: 'cut', from: 'a', to: 'a' }, /two different hosts/)
    await refused({ kind: 'heal', from: 'a', to: 'b' }, /a–b is not cut/)
    await refused({ kind: 'add' }, /only where the store moves/)
    await refused({ kind: 'put', key: '', value: 'x' }, /at least one character/)
    await refused({ kind: 'get', host: 'f', key: 'x', reads: 'local' }, /f does not run/)
    await refused({ kind: 'get', host: 'a', key: 'x', reads: 'old' }, /there is no read "old"/)
    await refused({ kind: 'put', key: 'x', value: 'x'.repeat(101) }, /at most 100/)
    expect(lab.script).toEqual([])
    lab.close()
  })
})

describe('the checker', () => {
  it('finds that reads from any replica can be stale', async () => {
    // The slower the network, the longer a follower does not know what was written.
    const lab = await createLab({ ...SMALL, reads: 'local' }, readScript('0.network.slow'))
    while (lab.verdict().state !== 'violated') await lab.advance(1_000)
    const { why, picture } = lab.verdict()
    expect(why).toMatch(
      /^client \d: a read of \w\w\/load-\d+ answered .*No order of the operations/,
    )
    expect(picture).toMatch(/^<svg/)
    lab.close()
  })

  it('judges every operation once and for good when its keys are no longer used', () => {
    let nowMs = 0
    const judge = new Judge(1, () => nowMs)
    const act = (output: string | null, wanted: number): void => {
      const [key] = judge.keys as [string]
      const ended = judge.begin('x', { op: 'get', key })
      nowMs += 1
      ended({ output, outcome: 'ok' })
      expect(judge.verdict()).toMatchObject({ state: 'linearizable', operations: wanted })
    }
    act(null, 1)
    nowMs = 50_000
    act(null, 2)
    const [key] = judge.keys as [string]
    judge.begin('x', { op: 'get', key })({ output: 'never written', outcome: 'ok' })
    expect(judge.verdict().state).toBe('violated')
    nowMs = 100_000
    expect(judge.verdict().state, 'it stays').toBe('violated')
  })
})

it('judges an operation that ends long after its keys were used', () => {
  let nowMs = 0
  const judge = new Judge(1, () => nowMs)
  const [key] = judge.keys as [string]
  const ended = judge.begin('x', { op: 'get', key })
  nowMs = 50_000
  expect(judge.verdict().state).toBe('linearizable')
  ended({ output: 'never written', outcome: 'ok' })
  expect(judge.verdict().state).toBe('violated')
})

it('keeps each second of the last minute, and a gap where nothing was answered', () => {
  const history = new History()
  expect(history.seconds(999)).toEqual([])
  for (const tookMs of [5, 1, 3]) history.add(500, tookMs)
  history.add(2_100, 8)
  expect(history.seconds(3_999)).toEqual([
    { second: 0, answers: 3, medianMs: 3, p99Ms: 5 },
    { second: 1, answers: 0, medianMs: undefined, p99Ms: undefined },
    { second: 2, answers: 1, medianMs: 8, p99Ms: 8 },
  ])
  const later = history.seconds(62_000)
  expect([later.length, later[0]]).toMatchObject([60, { second: 2, answers: 1 }])
})

describe('settings and scripts', () => {
  it.each<[Partial<LabOptions>, RegExp]>([
    [{ hosts: 0 }, /hosts is 0; it has to be a whole number from 1 to 7/],
    [{ shards: 1e9 }, /shards is 1000000000/],
    [{ seed: 1.5 }, /seed is 1.5/],
    [{ replicas: 4 }, /replicas is 4, with 3 hosts/],
    [{ consensus: 'zab' as 'raft' }, /consensus is zab; it has to be raft or paxos/],
  ])('refuses %j', async (wrong, message) => {
    const error: unknown = await createLab({ ...SMALL, ...wrong }).catch((e: unknown) => e)
    expect(isQuorateError(error, 'INVALID_OPTIONS')).toBe(true)
    expect(String(error)).toMatch(message)
  })

  it.each([
    ['x.kill.a', /does not begin with its time/],
    ['5.kill.a~4.kill.b', /in order/],
    ['5.explode.a', /is no command/],
    ['5.kill.a.b', /is no command/],
    ['5.network.toString', /there is no network/],
    ['5.put.%E0.x', /percent-encoded/],
    [Array.from({ length: 201 }, () => '1.add').join('~'), /201 commands are too many/],
  ])('refuses the script %s', (text, message) => {
    expect(() => readScript(text)).toThrow(message)
  })
})
