// Options that once chose between a safe and an unsafe behaviour. Only the safe behaviour exists.
import { QuorateError } from './errors.ts'

interface RetiredOption {
  /** The value that describes the only behaviour. A call accepts it if its option list has the name. */
  readonly accepted?: boolean | string
  /** The behaviour, and what a program that passed another value must do. */
  readonly step: string
}

const FIRST_START = 'start all initial members at the first start of a cluster or group'

const movedTo = (name: string): RetiredOption => ({
  step: `move its checks into ${name}, which must return true to allow a request`,
})

const RETIRED = new Map<string, RetiredOption>([
  ['authorize', movedTo('allow')],
  ['authorizeAdmin', movedTo('allowAdmin')],
  ['authorizeRecords', movedTo('allowRecords')],
  ['bootstrapQuorum', { accepted: 'all', step: FIRST_START }],
  ['bootstrapDelayMs', { step: FIRST_START }],
  [
    'migrationDefaults',
    {
      accepted: 'after',
      step: 'let each migration create the new fields that it uses, as in record.tags ??= []',
    },
  ],
  [
    'strictErrors',
    { accepted: true, step: 'throw an Error or ApplicationError for messages to end users' },
  ],
  ['strictHelpers', { accepted: true, step: 'await every helper of a transaction' }],
  ['strictOptions', { accepted: true, step: 'pass only the options that the placement has' }],
])

/**
 * Refuses the value of a retired option that asks for a behaviour that does not exist.
 *
 * @throws QuorateError `INVALID_OPTIONS`, with the upgrade step
 */
export function rejectRetiredValue(options: object, name: string, of: string): void {
  const retired = RETIRED.get(name)
  if (retired === undefined) return
  const value: unknown = Reflect.get(options, name)
  if (value === undefined || value === retired.accepted) return
  const message = `the option "${name}" of ${of} is no longer supported, got ${shown(value)}; remove it, and ${retired.step}`
  throw new QuorateError('INVALID_OPTIONS', message, { details: { option: name } })
}

function shown(value: unknown): string {
  if (typeof value === 'function') return 'a function'
  return typeof value === 'object' ? 'an object' : JSON.stringify(value)
}
