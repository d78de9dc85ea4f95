// chaos as a user runs it: real processes under faults, the verdict, and the files that it leaves.
import { mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { CommandResult } from '../support/processes.ts'
import { freePort, runCommand } from '../support/processes.ts'

interface Report {
  readonly findings: readonly { readonly violations: readonly string[] }[]
  readonly faults: readonly { readonly kind: string; readonly endMs?: number }[]
}

let out: string

beforeEach(async () => {
  out = await mkdtemp(join(tmpdir(), 'quorate-chaos-'))
})
afterEach(() => rm(out, { recursive: true, force: true }))

async function chaos(flags: string): Promise<CommandResult> {
  const port = await freePort([1, 2, 3, 100, 101, 102, 103])
  return runCommand('chaos', '--out', out, '--port', String(port), ...flags.split(' '))
}

describe('chaos', () => {
  it.for(['fs', 'sqlite'])(
    'on %s, kills all hosts, blocks a link and replaces a host with seed 1, and finds no violation',
    { tags: 'soak' },
    async (storage, context) => {
      // SQLite needs a driver.
      if (storage === 'sqlite' && !hasSqlite) context.skip()
      const result = await chaos(`--storage ${storage} --seed 1 --seconds 12 --recovery 400 --json`)
      const { findings, faults } = JSON.parse(result.out) as Report
      expect(findings.flatMap(({ violations }) => violations)).toEqual([])
      // A slow machine may leave a guarantee without a call to check.
      expect([0, 5]).toContain(result.code)
      expect(findings).toContainEqual(
        expect.objectContaining({
          guarantee: 'transactions are strictly serializable',
          verdict: 'holds',
        }),
      )
      const healed = faults.filter(({ endMs }) => endMs !== undefined).map(({ kind }) => kind)
      expect(healed).toEqual(expect.arrayContaining(['kill-all', 'one-way', 'replace']))
      expect(await readFile(join(out, 'report.html'), 'utf8')).toContain('replace c with new-1')
      expect(await runCommand('check', join(out, 'history.ndjson'))).toMatchObject({ code: 0 })
    },
  )

  it.each([
    ['--faults kill,fire', 2, 'It takes some of kill,'],
    ['--seconds 3600 --rate 1000', 2, 'lower --seconds or --rate'],
    ['--storage memory', 2, 'fs, sqlite'],
    ['--replicas 5', 2, 'raise --nodes'],
    ['--faults reshard --shards auto', 2, 'needs hash shards'],
    ['--seed 1', 8, 'is not empty'],
  ])('refuses %s in a used directory, and changes nothing', async (flags, code, remedy) => {
    await writeFile(join(out, 'data'), 'of the user')
    expect(await chaos(flags)).toMatchObject({ code, err: expect.stringContaining(remedy) })
    expect(await readdir(out)).toEqual(['data'])
  })
})
