// No user text can forge a line: the printing functions escape it, and no command writes past them.
import { readFileSync, readdirSync } from 'node:fs'
import { join, sep } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { checkText } from '@quorate/linearizability'
import {
  printError,
  printLines,
  printNote,
  printResult,
  printValue,
  writeLine,
} from '../../src/output/report.ts'
import type { Lines } from '../../src/output/report.ts'

const FORGED = 'a\nOk:\tb\r\u001b[2J\u2028'
const ESCAPED = 'a Ok: b\\u000d\\u001b[2J\\u2028'
const SOURCES = join(import.meta.dirname, '../../src')

afterEach(() => void vi.restoreAllMocks())

function printed(print: () => unknown): string {
  let text = ''
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, 'write').mockImplementation((chunk) => ((text += String(chunk)), true))
  print()
  return text
}

it.each(
  Object.entries({
    printLines,
    printNote,
    writeLine,
    printResult: (lines: Lines) => printResult({}, null, () => lines),
  }),
)('%s keeps each string in its line and column', (_, print) => {
  expect(printed(() => print([FORGED, ['', { columns: [FORGED, 'c'] }]]))).toBe(
    `${ESCAPED}\n\n${ESCAPED}\tc\n`,
  )
})

it('an error message forges no line, also in its stack', () => {
  const text = printed(() => printError({ debug: true }, new Error(FORGED)))
  expect(text.split('\n').slice(0, 2)).toEqual([`error: ${ESCAPED}`, `Error: ${ESCAPED}`])
})

it('JSON and piped values keep their content', () => {
  expect(JSON.parse(printed(() => printResult({ json: true }, FORGED, () => '')))).toBe(FORGED)
  expect(printed(() => printValue(Buffer.from(FORGED)))).toBe(FORGED)
})

it('a name in a history forges no line of the verdict', () => {
  const history = [
    { client: 'a', call: 0, return: 1, op: 'put', key: FORGED, value: '1' },
    { client: FORGED, call: 2, return: 3, op: 'get', key: FORGED, result: null },
  ]
  const { summary } = checkText(history.map((one) => JSON.stringify(one)).join('\n'), {
    model: 'kv',
  })
  expect(summary).toMatch(/^Illegal[ -~→\n]+$/)
  expect(summary).not.toMatch(/^Ok:/m)
})

it('only the output modules write to the standard streams', () => {
  const access =
    /\bstd(out|err)\b(?!\.(isTTY|on|off|removeAllListeners)\b)|\bconsole\.\w+\(|\bwrite(File)?(Sync)?\([12],/
  const writers = readdirSync(SOURCES, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .filter((file) =>
      access.test(readFileSync(join(SOURCES, file), 'utf8').replaceAll(/^\s*(\/?\*|\/\/).*/gm, '')),
    )
  expect(writers.map((file) => file.replaceAll(sep, '/')).toSorted()).toEqual([
    // Hands the terminal to its screen, which escapes each line.
    'cli/top/top.ts',
    'output/log.ts',
    'output/progress.ts',
    'output/report.ts',
    'output/whole-file.ts',
  ])
})
