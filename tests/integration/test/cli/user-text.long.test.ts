// Keys, file names and arguments with line breaks and escape sequences cannot forge output of a command.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { processCluster, runCommand } from '../support/processes.ts'

const TEXT = 'a\nFORGED\u001B[2J'

it('user text begins no line and controls no terminal', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-text-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const cluster = await processCluster({ ids: ['a'], consensus: 'raft', shards: 1 })
  onTestFinished(() => cluster.remove())
  await cluster.start('a')
  const file = join(directory, TEXT)
  await writeFile(`${file}.csv`, 'id,name\n')
  const results = await Promise.all(
    [
      ['export', `${file}.ndjson`],
      ['backup', `${file}.backup`],
      ['load', `${file}.csv`, '--key', '{id}'],
      ['scan', '--limit', TEXT],
      ['put', TEXT, 'v', '--if-version', '99', '--debug'],
    ].map((words) => runCommand(...words, '--connect', cluster.addresses[0] as string)),
  )
  for (const { out, err } of results) {
    expect(out + err).toContain('FORGED')
    expect(out + err).not.toContain('\nFORGED')
    expect(out + err).not.toContain('\u001B')
  }
})
