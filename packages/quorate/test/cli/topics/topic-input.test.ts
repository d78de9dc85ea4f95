// The records of standard input, however it is cut into chunks.
import { Readable } from 'node:stream'
import { expect, it } from 'vitest'
import type { InputFormat } from '../../../src/cli/topics/input-records.ts'
import { inputBatches } from '../../../src/cli/topics/input-records.ts'

const text = (bytes: unknown): string | null | undefined =>
  bytes instanceof Uint8Array ? Buffer.from(bytes).toString('latin1') : (bytes as null | undefined)

/** Batches of keys and values, and then the message of the error. */
async function read(
  format: InputFormat,
  chunks: Iterable<string>,
  key?: string,
): Promise<unknown[]> {
  const input = Readable.from(chunks).map((chunk: string) => Buffer.from(chunk, 'latin1'))
  const seen: unknown[] = []
  try {
    for await (const batch of inputBatches(input, format, key))
      seen.push(batch.map((record) => [text(record.key), text(record.value)]))
  } catch (error) {
    seen.push((error as Error).message)
  }
  return seen
}

it('has a record for each line, wherever a chunk ends', async () => {
  const input = 'a\r\n\n\xff\0b\nlast'
  for (let at = 1; at < input.length; at++) {
    const batches = await read('lines', [input.slice(0, at), input.slice(at)], 'k')
    expect(batches.flat()).toEqual(['a', '', '\xff\0b', 'last'].map((value) => ['k', value]))
  }
  expect(await read('lines', [])).toEqual([])
  expect(await read('whole', ['a\n', 'b\n'])).toEqual([[[undefined, 'a\nb\n']]])
})

it('keeps batches within the limits of an append', async () => {
  const sizes = async (input: string): Promise<number[]> =>
    (await read('lines', [input])).map((batch) => (batch as unknown[]).length)
  expect(await sizes('\n'.repeat(10_001))).toEqual([10_000, 1])
  expect(await sizes(`${'x'.repeat(999_993)}\ny\nz\n`)).toEqual([1, 2])
})

it.each(['lines', 'jsonl', 'whole'] as const)('ends at %s without an end', async (format) => {
  function* endless(): Generator<string> {
    for (;;) yield 'x'.repeat(65_536)
  }
  expect(await read(format, endless())).toEqual([expect.stringMatching(/too long|more than/)])
})

it('stops at a tuple key with an ID that would be rounded', async () => {
  expect(await read('jsonl', ['{"key":[9007199254740993],"value":"v"}'])).toEqual([
    expect.stringContaining('write it as a string'),
  ])
})

it('reads what read --json prints', async () => {
  const lines = '{"offset":3,"key":{"base64":"/w=="},"value":null}\n\n{"value":"v"}'
  expect((await read('jsonl', [lines], 'k')).flat()).toEqual([
    ['\xff', null],
    ['k', 'v'],
  ])
})

it.each(['{', '\xff', 'null', '{}', '{"value":1}', '{"value":"\\ud800"}', '{"value":"","kye":""}'])(
  'stops at the line %j, after those before it',
  async (line) => {
    expect(await read('jsonl', [`{"value":"v"}\n${line}\n{"value":"w"}\n`])).toEqual([
      [[undefined, 'v']],
      expect.stringMatching(/^line 2 is not/),
    ])
  },
)
