// The data directory of a host: its size, its fill, and what LevelDB reports there.
import assert from 'node:assert/strict'
import { existsSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Settings } from './host.ts'
import { MIB, progress } from './process.ts'
import type { HostProcess } from './process.ts'

/** The fill is not measured, and must not fail for lack of heap. */
export const FILL_HEAP_MIB = 2_048
const FILL_STEP = 100_000
const QUIET = { ms: 400, bytes: 65_536 }

function filesOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true }).map((file) => join(directory, String(file)))
}

export function diskMiB({ settings }: HostProcess): number {
  const blocks = filesOf(settings.data).map(
    (file) => statSync(file, { throwIfNoEntry: false })?.blocks ?? 0,
  )
  return Math.round((512 * blocks.reduce((sum, count) => sum + count, 0)) / MIB)
}

/** Reads the tables of a stopped host into the system's file cache. */
export function warmCache({ settings }: HostProcess): void {
  for (const file of filesOf(settings.data)) if (file.endsWith('.ldb')) readFileSync(file)
}

/** What LevelDB has logged since it was opened. */
export function databaseLog({ settings }: Pick<HostProcess, 'settings'>): {
  flushes: number
  isCompacting: boolean
} {
  if (settings.storage === 'memory') return { flushes: 0, isCompacting: false }
  const files = filesOf(settings.data).filter((path) => path.endsWith('/LOG'))
  assert(files.length > 0, `${settings.data} has no LevelDB; run npm run build`)
  const texts = files.map((file) => readFileSync(file, 'utf8'))
  return {
    flushes: texts.join('').match(/Level-0 table #\d+: [1-9]\d* bytes/g)?.length ?? 0,
    isCompacting: texts.some(
      (text) => text.lastIndexOf('Compacting ') > text.lastIndexOf('compacted to:'),
    ),
  }
}

/** Waits until no host writes or compacts. */
export async function settle(
  hosts: readonly Pick<HostProcess, 'name' | 'settings' | 'writtenBytes'>[],
): Promise<void> {
  const untilMs = performance.now() + hosts[0]!.settings.timeoutMs
  for (;;) {
    const before = hosts.map((host) => host.writtenBytes())
    await sleep(QUIET.ms)
    const busy = hosts.find(
      (host, at) =>
        host.writtenBytes() - before[at]! > QUIET.bytes || databaseLog(host).isCompacting,
    )
    if (busy === undefined) return
    assert(performance.now() < untilMs, `host ${busy.name} keeps writing; see --timeout`)
  }
}

/** Fills the store through the first host, unless an earlier run has finished doing so. */
export async function fillOnce(
  { data, records, storage }: Settings,
  hosts: readonly HostProcess[],
): Promise<void> {
  if (existsSync(`${data}.filled`) && existsSync(data)) return
  for (const path of [`${data}.filled`, data]) rmSync(path, { recursive: true, force: true })
  await Promise.all(hosts.map((host) => host.start().then(() => host.ask('ready'))))
  for (let from = 0; from < records; from += FILL_STEP) {
    progress(`filling ${data}: ${from} of ${records}`)
    await hosts[0]!.ask('fill', from, Math.min(from + FILL_STEP, records))
  }
  for (const host of hosts) {
    await host.ask('ready')
    // Otherwise each start would replay the import.
    if (storage === 'memory') await host.ask('snapshot')
  }
  await checkTotal(hosts[0]!)
  await settle(hosts)
  await Promise.all(hosts.map((host) => host.stop()))
  writeFileSync(`${data}.filled`, '')
  progress(`filled ${data}`)
}

/** Retries, because the status leaves out a shard that is changing its leader. */
export async function checkTotal(host: HostProcess): Promise<void> {
  const { records } = host.settings
  for (let attempt = 1; ; attempt++) {
    const total = (await host.ask('status'))?.store?.records?.total
    if (total === records) return
    assert(attempt < 30, `host ${host.name} reports ${total} records, not ${records}`)
    await sleep(1_000)
  }
}
