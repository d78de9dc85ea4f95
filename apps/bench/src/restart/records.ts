// The kinds of records of the suite `restart`.

export type Fields = Record<string, unknown>

interface Kind {
  readonly perKey: Fields
  /** The fields of the record with this number. */
  of(n: number): Fields
}

const text = (n: number, length: number): string => `${n} `.padEnd(length, 'some words ')
const nested = (n: number, levels: number): unknown =>
  levels === 0 ? n : { child: nested(n, levels - 1) }
const flags = (count: number, nameOf: (at: number) => string): Fields =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [nameOf(at), true]))

export const KINDS: Readonly<Record<string, Kind>> = {
  /** 600 bytes of JSON. */
  ticket: {
    perKey: {
      title: '',
      body: '',
      author: '',
      assignee: '',
      isClosed: false,
      dueAt: 0,
      labels: [],
      comments: [],
      edits: 0,
    },
    of: (n) => ({
      title: text(n, 40),
      body: text(n, 150),
      author: `user${n % 500}`,
      assignee: `user${n % 499}`,
      dueAt: 1.8e12 + n,
      labels: ['bug', 'export'],
      comments: [0, 1].map((at) => ({
        id: `${n}-${at}`.padStart(21, '0'),
        by: `user${(n + at) % 500}`,
        text: text(n, 60),
        at: 1.8e12 + n,
      })),
      edits: 1,
    }),
  },
  tiny: { perKey: { count: 0 }, of: (n) => ({ count: n + 1 }) },
  deep: { perKey: { child: null }, of: (n) => ({ child: nested(n, 50) }) },
  /** Property names that no other record has. */
  unique: { perKey: { seen: {} }, of: (n) => ({ seen: flags(10, (at) => `id-${n}-${at}`) }) },
  /** Properties that are added one by one. */
  grown: { perKey: {}, of: () => flags(30, (at) => `flag${at}`) },
  lists: { perKey: { a: [], b: [], c: [] }, of: (n) => ({ a: [n], b: [n], c: [n] }) },
}
