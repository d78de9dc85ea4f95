// Changes of retention, and the list of consumer groups.
import { expect, it } from 'vitest'
import { simulated } from './support/sim-log.ts'

it('applies a changed retention to running partitions, and keeps it after a restart', () =>
  simulated({}, async ({ log, pass, cluster, hosts }) => {
    await log.createTopic('t', { retention: { ms: 5_000, bytes: 1e9 } })
    await log.append('t', [{ value: 'v' }])
    const { retention } = await log.changeTopic('t', { retention: { ms: null } })
    expect(retention).toEqual({ bytes: 1e9 })
    await pass(10_000)
    expect(await log.offsets('t')).toMatchObject([{ first: 0, next: 1 }])
    await log.changeTopic('t', { retention: { ms: 1 } })
    await pass(2_000)
    expect(await log.offsets('t')).toMatchObject([{ first: 1, next: 1 }])
    for (const id of hosts) cluster.crash(id)
    for (const id of hosts) cluster.start(id)
    const again = { retention: { ms: 1, bytes: 1e9 }, timeoutMs: 60_000 }
    expect(await log.createTopic('t', again)).toMatchObject({ retention: again.retention })
  }))

it('refuses invalid changes', () =>
  simulated({ hosts: ['a'] }, async ({ log }) => {
    await log.createTopic('t')
    for (const change of [
      {},
      { retention: { ms: Number.NaN } },
      { retention: {}, partitions: 2 },
    ]) {
      await expect(log.changeTopic('t', change as never)).rejects.toMatchObject({
        code: 'INVALID_OPTIONS',
      })
    }
    await expect(log.changeTopic('u', { retention: {} })).rejects.toMatchObject({
      details: { missing: 'topic' },
    })
  }))

it('changes a topic and resets a group while one of the fixed hosts is down', () =>
  simulated({}, async ({ log, cluster }) => {
    await log.createTopic('t', { partitions: 1 })
    cluster.crash('c')
    const { retention } = await log.changeTopic('t', { retention: { ms: 1 }, timeoutMs: 60_000 })
    expect(retention).toEqual({ ms: 1 })
    expect(await log.resetGroup('t', 'g', { to: 'next', timeoutMs: 60_000 })).toMatchObject([
      { offset: 0 },
    ])
  }))

it('lists the groups of a topic with their lag', () =>
  simulated({}, async ({ log, pass }) => {
    await log.createTopic('t', { partitions: 2 })
    expect(await log.groups('t')).toEqual([])
    await log.append('t', [{ value: 'v' }], { partition: 1 })
    const consumers = ['z', 'g'].map((group) => log.consume('t', group, () => {}))
    await pass(10_000)
    await Promise.all(consumers.map((consumer) => consumer.close()))
    await log.append('t', [{ value: 'w' }, { value: 'x' }], { partition: 1 })
    const partitions = [
      { partition: 0, committed: 0, behind: 0 },
      { partition: 1, committed: 1, behind: 2 },
    ]
    expect(await log.groups('t')).toEqual(['g', 'z'].map((name) => ({ name, partitions })))
  }))

it.each([7_200_000, -7_200_000])(
  'retention keeps new records while the clock of the leader is off by %i ms',
  (byMs) =>
    simulated({ isManaged: byMs < 0 }, async ({ log, cluster, pass }) => {
      const { id } = await log.createTopic('t', { retention: { ms: 3_600_000 } })
      await (byMs > 0 ? log.append('t', [{ value: 'before' }]) : log.offsets('t'))
      // Leader balancing must not take the wrong clock out of play.
      await pass(3_000)
      cluster.plan([{ atMs: 0, kind: 'jump', host: cluster.leaderOf(`log-${id}-0`)!, byMs }])
      await pass(1)
      await log.append('t', [{ value: 'after' }])
      await pass(3_000)
      expect(await log.offsets('t')).toMatchObject([{ first: 0 }])
      await log.changeTopic('t', { retention: { ms: 1_000 } })
      await pass(2_000)
      expect(await log.offsets('t')).toMatchObject([{ first: byMs > 0 ? 2 : 1 }])
    }),
)
