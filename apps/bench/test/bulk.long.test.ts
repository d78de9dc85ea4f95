// The suites `bulk` and `records-on-disk` at a small size. They check the records of each store. SOAK_SEED chooses other records.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const seed = process.env.SOAK_SEED ?? '1'
const program = join(import.meta.dirname, '../bench.mjs')

// The suite reads CPU time from /proc.
test.skipIf(process.platform !== 'linux')(
  `an import and a migration are reported in copies, SOAK_SEED=${seed}`,
  async () => {
    const flags = `--records 500 --seed ${seed} --rates 0 --operations import,migration --quick`
    const args = [program, 'bulk', ...flags.split(' '), '--peers', 'none', '--json']
    const { stdout } = await promisify(execFile)(process.execPath, args)
    const row = { toCopy: expect.toSatisfy((copies: number) => copies > 0) }
    expect(JSON.parse(stdout).sides).toMatchObject({
      'quorate records-disk': { import: row, migration: row },
      'quorate records-memory': { import: row, migration: row },
      'quorate keys-disk': { import: row },
    })
  },
)

test.skipIf(process.platform !== 'linux')(
  `the suite for records on disk fills its stores, SOAK_SEED=${seed}`,
  async () => {
    const flags = `--parts fill --records 2000 --baseline-records 2000 --seed ${seed}`
    const args = [program, 'records-on-disk', ...flags.split(' ')]
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args)
    expect(stdout + stderr).toMatch(/filled .*single-disk-2000/)
  },
)
