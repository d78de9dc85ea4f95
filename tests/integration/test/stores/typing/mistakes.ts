// Mistakes in an application with `perKey`. Each replaces one part of a correct program.

export const PROGRAM = `
import { connectStore, defineStore, taskTypes, withTasks } from 'quorate'
import { z } from 'zod'

const books = defineStore({
  name: 'books',
  perKey: { reader: '', waiting: [] as string[], loan: { due: 0 } },
  tasks: taskTypes<{ mail(reader: string): number }>(),
  version: 2,
  migrations: {
    2(book) {
      book.waiting = []
      this.schedule('old', 0, 'recall', 'everyone')
    },
  },
  schemas: {
    lend: [z.string(), z.number()],
  },
  commands: {
    lend(book, reader: string, days: number) {
      book.reader = reader
      this.schedule('due', days, 'recall', reader)
      return this.key
    },
    recall(_book, reader: string) {
      this.task('mail', [reader], { done: 'mailed' })
    },
    resend(book) {
      return this.task('mail', [book.reader], { failed: 'discard' })
    },
    mailed(_book, _receipt: number) {},
    extend(_book, _until: number) {},
    discard() {},
    swap(book, other: string) {
      this.call(other).lend(book.reader, 3)
      book.loan.due = this.call(other).due() + 1
    },
  },
  internal: ['mailed', 'due'],
  queries: {
    next(book) {
      return book.waiting.at(0)
    },
    due: (book) => book.loan.due,
  },
})

withTasks(books, {
  async mail(reader) { return reader.length + this.key.length },
})

const page = await connectStore<typeof books>('books', 'ws://127.0.0.1:7402')
await page.key('emma').extend(1)
const client = await connectStore(books, 'ws://127.0.0.1:7401')
await client.key('emma').lend('kim', 14)
client.watch.key('emma').next()
export const next: string | undefined = await client.key('emma').next()
`

/** The compiler must report `message`, once, at the line of `wrong`. */
type Mistake = readonly [name: string, right: string, wrong: string, message: string]

/** A misspelt field in a migration is not among them: the fields of an earlier version are unknown. */
export const MISTAKES: readonly Mistake[] = [
  ['a schema without a function', 'lend: [', 'loan: [', 'no command or query has this name'],
  ['a schema of another type', 'z.number()', 'z.boolean()', 'must have a schema of its type'],
  ['a missing schema', ', z.number()', '', 'must have a schema of its type'],
  ['a Date in the state', 'due: 0', 'due: new Date()', 'a Date is not JSON'],
  ['a timer without a command', "days, 'recall'", "days, 'recal'", '"recal"'],
  ['a timer with a wrong argument', "'recall', reader", "'recall', days", "type 'string'"],
  ['a Date as an argument', '_until: number', '_until: Date', 'arguments must be JSON'],
  ['an asynchronous command', 'discard() {}', 'async discard() {}', 'must be synchronous'],
  ['a field of another type', 'reader = reader', 'reader = days', "type 'string'"],
  ['a query that assigns', '=> book.loan.due', '=> book.loan.due++', 'read-only'],
  ['a Date as a result', '=> book.loan.due', '=> new Date(book.loan.due)', 'result must be JSON'],
  [
    'a timer in a query',
    'next(book) {',
    "next(book) { this.schedule('a', 1, 'discard')",
    "'schedule' does not exist",
  ],
  ['routing that bypasses the key', "key('emma').lend", 'shard(0).lend', "'shard' does not exist"],
  ['a missing argument', "'kim', 14", "'kim'", 'Expected 2 arguments'],
  ['a command on all shards', "key('emma').lend", 'all().lend', "'all' does not exist"],
  [
    'a watched command',
    "watch.key('emma').next",
    "watch.key('emma').discard",
    "'discard' does not exist",
  ],
  ['a result of another type', 'next: string', 'next: number', "type 'number"],

  [
    'an unknown function of another record',
    '(other).lend',
    '(other).lent',
    "'lent' does not exist",
  ],
  ['a wrong argument for another record', 'book.reader, 3', 'book.reader, other', "type 'number'"],
  ['a wrong result of another record', '.due() + 1', '.next()', "type 'number'"],
  ['a Set in the state', 'due: 0', 'due: 0, fees: [new Set()]', 'a Map or Set is not JSON'],
  ['a query that changes an array', '.at(0)', '.shift()', 'a query must not change the state'],
  ['a wrong timer in a migration', "'everyone'", '7', "type 'string'"],
  ['an undeclared task', "'mail', [reader]", "'post', [reader]", '"post"'],
  ['a task with a wrong argument', '[reader]', '[7]', "type 'string'"],
  ['an unknown done command', "done: 'mailed'", "done: 'sent'", '"sent"'],
  ['a done command for another result', "done: 'mailed'", "done: 'recall'", 'command must accept'],
  ['a failed command that takes no error', "done: 'mailed'", "failed: 'mailed'", 'TaskError'],
  ['an unknown command of a returned task', "failed: 'discard'", "failed: 'drop'", '"drop"'],
  [
    'a task that takes a Date',
    'string): number',
    'string, at?: Date): number',
    'arguments must be JSON',
  ],
  ['an unknown internal command', "['mailed',", "['sent',", '"sent"'],
  [
    'a remote call of an internal command',
    "lend('kim', 14)",
    'mailed(1)',
    "'mailed' does not exist",
  ],
  ['an internal query in a page', '.extend(1)', '.due()', "'due' does not exist"],
  ['an internal command in a page', '.extend(1)', '.mailed(1)', "'mailed' does not exist"],
  ['a task function with another result', 'reader.length', 'reader', "type 'number'"],
  ['an unknown option', 'version: 2', 'verison: 2', "'verison'"],
]
