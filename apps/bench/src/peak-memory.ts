// The most resident memory that this process has had.
import { readFileSync } from 'node:fs'

/** On Linux, `maxRSS` starts at the size of the parent process, so a large load generator would count for its host. */
export function peakResidentMiB(): number {
  const status = process.platform === 'linux' ? readFileSync('/proc/self/status', 'utf8') : ''
  const kibibytes = /^VmHWM:\s+(\d+)/m.exec(status)?.[1] ?? process.resourceUsage().maxRSS
  return Math.round(Number(kibibytes) / 1_024)
}
