// Each fault and swap of the lab has its effect, and the store stays linearizable under it.
import { expect, it, onTestFinished } from 'vitest'
import type { FaultName } from '../src/engine/commands.ts'
import { FAULT_MS, readScript, writeScript } from '../src/engine/commands.ts'
import { FLIGHTS_KEPT, Flights } from '../src/engine/flights.ts'
import type { Lab } from '../src/engine/lab.ts'
import { createLab } from '../src/engine/lab.ts'
import type { LabSettings } from '../src/engine/settings.ts'
import { ALGORITHMS } from '../src/engine/settings.ts'
import { SMALL, isLed, until } from './support.ts'

async function running(settings: Partial<LabSettings> = {}): Promise<Lab> {
  const lab = await createLab({ ...SMALL, shards: 1, clients: 1, managed: false, ...settings })
  onTestFinished(() => lab.close())
  await until(lab, () => isLed(lab) && lab.state().load.done > 5)
  return lab
}

const leaderOf = (lab: Lab): string => lab.state().shards[0]?.leader ?? ''

it.each([
  ['pause', 'memory'],
  ['corrupt-disk', 'memory'],
  ['full-disk', 'memory'],
  ['full-disk', 'disk'],
  ['failed-sync', 'disk'],
] as const)('elects a leader again after %s on %s', async (name, storage) => {
  const lab = await running({ storage, clients: 4 })
  const { epoch } = lab.state().shards[0]!
  await lab.command({ kind: 'fault', host: leaderOf(lab), name })
  await until(lab, () => isLed(lab) && lab.state().shards[0]!.epoch > epoch)
  const { done } = lab.state().load
  await until(
    lab,
    () => lab.state().load.done > done + 5 && lab.state().shards[0]!.replicas.length === 3,
  )
  expect(lab.verdict()).toMatchObject({ state: 'linearizable', why: undefined })
})

it('loses frames in one direction of a link only', async () => {
  const lab = await running()
  const to = leaderOf(lab)
  const from = to === 'a' ? 'b' : 'a'
  await lab.command({ kind: 'block', from, to })
  await lab.advance(500)
  expect(lab.state().cuts).toEqual([{ from, to, isOneWay: true }])
  const lost = lab
    .flights(lab.nowMs - 400, lab.nowMs)
    .filter((frame) => frame.arrivesMs === undefined)
  expect(new Set(lost.map((frame) => frame.from + frame.to))).toEqual(new Set([from + to]))
  await lab.command({ kind: 'heal', from: to, to: from })
  expect(lab.state().cuts).toEqual([])
})

it('lets frames of one link overtake each other', async () => {
  const lab = await running({ clients: 4 })
  await lab.command({ kind: 'network', name: 'reordering' })
  await lab.advance(2_000)
  const peer = leaderOf(lab) === 'a' ? 'b' : 'a'
  const arrivals = lab
    .flights(0, lab.nowMs)
    .flatMap(({ from, to, arrivesMs }) =>
      from === leaderOf(lab) && to === peer ? (arrivesMs ?? []) : [],
    )
  expect(arrivals).not.toEqual(arrivals.toSorted((a, b) => a - b))
  expect(lab.verdict().state).toBe('linearizable')
})

it('finds keys by prefix with their range and lifetime, until they expire', async () => {
  const lab = await running({ partitioner: 'ranges', shards: 2, managed: true })
  const search = async (prefix: string): Promise<unknown> => {
    await lab.command({ kind: 'scan', prefix })
    await until(lab, () => lab.state().search !== undefined)
    return lab.state().search?.keys
  }
  await lab.command({ kind: 'put', key: 'apple', value: 'red' })
  await lab.command({ kind: 'put', key: 'zebra', value: '', ttlMs: 1_000 })
  await lab.advance(300)
  expect(await search('app')).toMatchObject([{ value: 'red', shard: 0, ttlMs: undefined }])
  expect(await search('ze')).toMatchObject([{ key: 'zebra', shard: 1, ttlMs: expect.any(Number) }])
  await lab.advance(2_000)
  expect(await search('ze')).toEqual([])
  expect(readScript(writeScript(lab.script))).toEqual(lab.script)
})

it.each([
  ['1.fault.a.toString', /there is no fault/],
  ['1.put.k.v.soon', /a lifetime is a whole number/],
  ['1.put.dg%2Fload-0.v', /belong to the checked clients/],
  ['1.constructor', /is no command/],
  [`1.scan.${'x'.repeat(101)}`, /at most 100/],
])('refuses %s', (text, message) => {
  expect(() => readScript(text)).toThrow(message)
})

it('keeps a bounded number of frames', () => {
  const flights = new Flights()
  for (let sentMs = 0; sentMs <= 2 * FLIGHTS_KEPT; sentMs++)
    flights.add({ from: 'a', to: 'b', sentMs, arrivesMs: sentMs + 1, messages: [] })
  expect(flights.between(0, Infinity)).toHaveLength(FLIGHTS_KEPT + 1)
})

it('shows the faults that a host has, for as long as it has them', async () => {
  const lab = await running()
  const fault = (name: FaultName) => lab.command({ kind: 'fault', host: 'a', name })
  const notes = () => lab.state().hosts.map((host) => host.notes.join())
  for (const name of ['slow-clock', 'fast-clock', 'slow-disk', 'pause'] as const) await fault(name)
  expect(notes()).toEqual(['fast clock,slow disk,paused', '', ''])
  await expect(fault('slow-disk')).rejects.toThrow('a still has this fault')
  await lab.command({ kind: 'kill', host: 'a' })
  await lab.command({ kind: 'restart', host: 'a' })
  expect(notes()[0]).toBe('fast clock,slow disk')
  await lab.advance(FAULT_MS)
  expect(notes()[0]).toBe('fast clock')
  await fault('normal-clock')
  expect(notes()[0]).toBe('')
})

it('reports a restart that was not ordered, and no other', async () => {
  const lab = await running()
  const restarts = () => lab.state().happenings.filter(({ text }) => text.includes('is restarted'))
  await lab.command({ kind: 'kill', host: 'b' })
  await lab.command({ kind: 'restart', host: 'b' })
  await lab.command({ kind: 'fault', host: 'a', name: 'failed-sync' })
  await until(lab, () => restarts().length > 0)
  expect(restarts()).toMatchObject([{ text: 'a is restarted after the fault of its disk' }])
})

it.each(ALGORITHMS)('names and marks what moves from a drained host with %s', async (consensus) => {
  const lab = await running({ consensus, replicas: 1, managed: true, hosts: 2 })
  const from = leaderOf(lab)
  const to = from === 'a' ? 'b' : 'a'
  await lab.command({ kind: 'drain', host: from })
  await until(lab, () => lab.state().hosts.some(({ notes }) => notes.includes('drained')))
  await until(lab, () => leaderOf(lab) === to)
  expect(lab.state().happenings.map(({ text }) => text)).toContain(
    `shard 0 moves from ${from} to ${to}`,
  )
  expect(lab.state().shards[0]).toMatchObject({ members: [to], arrived: [to] })
  await lab.advance(10_000)
  expect(lab.state().shards[0]?.arrived).toEqual([])
  expect(lab.verdict().state).toBe('linearizable')
})
