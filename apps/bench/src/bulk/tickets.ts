// The records of the suite `bulk`: 600 bytes of JSON, with keys in random order, and text that compresses as prose does.
import { closeSync, openSync, writeSync } from 'node:fs'

/** Determines all records. */
export interface Data {
  readonly records: number
  readonly seed: number
}

export type Ticket = ReturnType<typeof ticketOf>

const LINES_PER_WRITE = 1_000

function mix(n: number): number {
  for (let turn = 0; turn < 2; turn++) n = Math.imul(n ^ (n >>> 16), 0x45d9f3b)
  return (n ^ (n >>> 16)) >>> 0
}

const WORDS = Array.from({ length: 2_000 }, (_, at) =>
  mix(at + 1)
    .toString(36)
    .slice(0, 2 + (at % 6)),
)

/** The first words of the list are the most frequent. */
function prose(seed: number, length: number): string {
  let text = ''
  while (text.length < length) {
    seed = mix(seed + 1)
    text += `${WORDS[Math.floor(WORDS.length * (seed / 2 ** 32) ** 3)]} `
  }
  return text.slice(0, length)
}

export function keyOf({ seed }: Data, n: number): string {
  return `acme/${(Math.imul(n + mix(seed), 0x9e3779b1) >>> 0).toString(36)}`
}

export function ticketOf({ seed }: Data, n: number) {
  const text = (field: number, length: number): string => prose(mix(seed) + 4 * n + field, length)
  return {
    title: text(0, 40),
    body: text(1, 150),
    author: `user${n % 500}`,
    assignee: `user${n % 499}`,
    isClosed: false,
    dueAt: 1.8e12 + n,
    labels: ['bug', 'export'],
    comments: [0, 1].map((at) => ({
      id: `${n}-${at}`.padStart(21, '0'),
      by: `user${(n + at) % 500}`,
      text: text(2 + at, 60),
      at: 1.8e12 + n,
    })),
    edits: 0,
  }
}

/** Writes one line for each record. */
export function writeLines(
  data: Data,
  file: string,
  lineOf: (key: string, ticket: Ticket) => string,
): void {
  const descriptor = openSync(file, 'w')
  for (let n = 0; n < data.records;) {
    let text = ''
    for (const end = Math.min(n + LINES_PER_WRITE, data.records); n < end; n++)
      text += `${lineOf(keyOf(data, n), ticketOf(data, n))}\n`
    writeSync(descriptor, text)
  }
  closeSync(descriptor)
}
