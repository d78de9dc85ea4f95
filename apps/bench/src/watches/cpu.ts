// The CPU use of other processes. Needs Linux.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { round } from '../record.ts'

/** The user and system time of a process, in hundredths of a second. */
export function cpuTicks(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /, '')
    .split(' ')
  return Number(fields[11]) + Number(fields[12])
}

/** The percentage of a core that each process uses during the next seconds. */
export async function cpuPercent(pids: readonly number[], seconds: number): Promise<number[]> {
  const before = pids.map(cpuTicks)
  await sleep(seconds * 1_000)
  return pids.map((pid, at) => round((cpuTicks(pid) - before[at]!) / seconds))
}
