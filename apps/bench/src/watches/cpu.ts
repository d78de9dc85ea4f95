// The CPU use of other processes. Needs Linux.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { round } from '../record.ts'

function ticksAt(pid: number, field: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /, '')
    .split(' ')
  return Number(fields[field]) + Number(fields[field + 1])
}

/** The user and system time of a process, in hundredths of a second. */
export function cpuTicks(pid: number): number {
  return ticksAt(pid, 11)
}

/** Like {@link cpuTicks}, for the children of a process that have ended. */
export function endedChildrenTicks(pid: number): number {
  return ticksAt(pid, 13)
}

/** The percentage of a core that each process uses during the next seconds. */
export async function cpuPercent(pids: readonly number[], seconds: number): Promise<number[]> {
  const before = pids.map(cpuTicks)
  await sleep(seconds * 1_000)
  return pids.map((pid, at) => round((cpuTicks(pid) - before[at]!) / seconds))
}
