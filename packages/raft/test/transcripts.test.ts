// Compares the messages of a group with recorded transcripts. QUORATE_REWRITE=1 records them again.
import { readFileSync, readdirSync, writeFileSync } from 'node:fs'
import type { Limits } from '@quorate/core'
import { runTranscript } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { RaftOptions } from '../src/index.ts'
import { raft } from '../src/index.ts'
import { commands, optionsIn } from './support/commands.ts'
import { format } from './support/format.ts'

const folder = new URL('testdata/', import.meta.url)

const files = readdirSync(folder).filter((name) => name.endsWith('.txt'))

test.each(files.sort())('a group behaves as recorded in the transcript %s', (file) => {
  const url = new URL(file, folder)
  const text = readFileSync(url, 'utf8')
  const happened = runTranscript(text, {
    consensus: raft(optionsIn(text, 'raft') as RaftOptions),
    limits: optionsIn(text, 'limits') as Partial<Limits>,
    commands,
    ...format,
  })
  const rewrite = process.env['QUORATE_REWRITE'] === '1'
  if (rewrite) writeFileSync(url, happened)
  expect(happened).toBe(rewrite ? happened : text)
})
