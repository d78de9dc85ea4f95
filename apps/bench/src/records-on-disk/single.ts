// Measures embedded hosts that all stay running and take turns. The first is the baseline.
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../record.ts'
import { alternate } from '../slices.ts'
import { cpuTicks } from '../watches/cpu.ts'
import {
  FILL_HEAP_MIB,
  checkTotal,
  databaseLog,
  diskMiB,
  fillOnce,
  settle,
  warmCache,
} from './files.ts'
import { WORKLOADS } from './host.ts'
import type { Settings } from './host.ts'
import { p99 } from './observe.ts'
import { HostProcess, MIB, progress } from './process.ts'

export const PARTS = ['rates', 'latency', 'restart', 'writes'] as const
const HEAP_MIB = 512
const LATENCY_RATE = 1_000

interface Plan {
  readonly parts: readonly string[]
  readonly rounds: number
  readonly seconds: number
  readonly flushes: number
}

/** The figures of one host. Those that are compared with the baseline also have their value in each round. */
export interface Row {
  readonly settings: Settings
  readonly figures: Record<string, number>
  readonly rounds: Record<string, number[]>
}

class Side extends HostProcess implements Row {
  readonly figures: Row['figures'] = {}
  readonly rounds: Row['rounds'] = {}

  cpuSeconds(): number {
    return cpuTicks(this.pid) / 100
  }

  async verify(): Promise<void> {
    await this.ask('verify', await this.ask('takeTally'))
  }

  /** Resolves with the seconds from the start of the process until all shards have responded. */
  async timedStart(): Promise<number> {
    const beganMs = performance.now()
    await this.start()
    await this.ask('callAllShards')
    return (performance.now() - beganMs) / 1_000
  }
}

export function fillSingle(settings: Settings): Promise<void> {
  return fillOnce(settings, [new HostProcess(settings, FILL_HEAP_MIB)])
}

/** A host's CPU time covers the whole round and its compactions. Those are rare, so a median of rounds would omit them. */
async function rates(sides: readonly Side[], { rounds, seconds }: Plan): Promise<void> {
  for (const workload of WORKLOADS) {
    progress(workload)
    for (const side of sides) await side.ask('run', workload, seconds)
    await settle(sides)
    const totals = sides.map((side) => ({ side, calls: 0, cpu: 0 }))
    for (let turn = 0; turn < rounds; turn++) {
      const order = turn % 2 === 0 ? totals : totals.toReversed()
      const before = order.map(({ side }) => side.cpuSeconds())
      const calls = await alternate(order, 1, ({ side }) => side.ask('run', workload, seconds))
      await settle(sides)
      for (const [at, total] of order.entries()) {
        const [count, cpu] = [calls[at]![0]!, total.side.cpuSeconds() - before[at]!]
        ;(total.side.rounds[workload] ??= []).push(count / cpu)
        total.side.figures[workload] = (total.calls += count) / (total.cpu += cpu)
      }
    }
  }
}

async function latency(sides: readonly Side[], { rounds, seconds }: Plan): Promise<void> {
  progress('latency')
  const slices = await alternate(sides, rounds, async (side) => {
    await settle(sides)
    return side.ask('latencies', LATENCY_RATE, 2 * seconds)
  })
  for (const [at, side] of sides.entries()) side.figures['p99Ms'] = p99(slices[at]!.flat())
}

async function restarts(sides: readonly Side[], { rounds, seconds }: Plan): Promise<void> {
  await alternate(sides, rounds, async (side) => {
    progress(`restarts of ${side.name}`)
    const timeStart = async (figure: string): Promise<void> => {
      const times = (side.rounds[figure] ??= [])
      times.push(await side.timedStart())
      side.figures[figure] = median(times)
    }
    await side.ask('run', 'randomCommands', seconds)
    await settle(sides)
    await side.stop()
    await timeStart('restartSeconds')
    const load = side.ask('run', 'randomCommands', 3_600)
    await Promise.race([load, sleep(1_000 * seconds)])
    const tally = await side.ask('peekTally')
    await side.kill()
    await timeStart('restartAfterKillSeconds')
    // Further commands began between the copy of the tally and the kill.
    for (const counter of tally.counters.values()) counter.max = Infinity
    await side.ask('verify', tally)
  })
}

/** A start empties LevelDB's write buffer, so the commands fill a whole number of buffers. */
async function writes(sides: readonly Side[], { flushes, seconds }: Plan): Promise<void> {
  for (const side of sides) {
    const isOnDisk = side.settings.storage === 'disk'
    if (isOnDisk) await side.stop().then(() => side.timedStart())
    await settle(sides)
    const [bytes, cpu, before] = [side.writtenBytes(), side.cpuSeconds(), databaseLog(side).flushes]
    const flushed = (): number => databaseLog(side).flushes - before
    let commands = 0
    for (let slice = 0; isOnDisk ? flushed() < flushes : slice < 5; slice++) {
      if (slice % 20 === 0) progress(`writes of ${side.name}: ${commands}, ${flushed()} flushes`)
      commands += await side.ask('run', 'randomCommands', Math.min(seconds, 1))
    }
    await settle([side])
    Object.assign(side.figures, {
      writtenKBPerCommand: (side.writtenBytes() - bytes) / commands / 1_000,
      writesPerCpuSecond: commands / (side.cpuSeconds() - cpu),
      writesCommands: commands,
      writesFlushes: flushed(),
    })
    await side.verify()
  }
}

export async function measureSingle(all: readonly Settings[], plan: Plan): Promise<Row[]> {
  const sides = all.map((settings) => new Side(settings, HEAP_MIB))
  for (const side of sides) {
    progress(`warming up ${side.name}`)
    warmCache(side)
    await side.timedStart()
    await checkTotal(side)
    await side.ask('run', 'randomCommands', 4 * plan.seconds)
  }
  if (plan.parts.includes('rates')) await rates(sides, plan)
  if (plan.parts.includes('latency')) await latency(sides, plan)
  for (const side of sides) {
    await side.verify()
    side.figures['heapMiB'] = (await side.ask('heapBytes', true)) / MIB
    Object.assign(side.figures, side.resident(), { diskMiB: diskMiB(side) })
  }
  if (plan.parts.includes('restart')) await restarts(sides, plan)
  if (plan.parts.includes('writes')) await writes(sides, plan)
  for (const side of sides) await side.stop()
  return sides
}
