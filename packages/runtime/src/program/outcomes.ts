// Counts the functions of an applied batch, and logs their failures.
import type { Batch } from './batch.ts'
import type { ProgramContext } from './context.ts'
import { logFailure } from './stacks.ts'

export function reportOutcomes(
  context: ProgramContext,
  { outcomes }: Pick<Batch, 'outcomes'>,
): void {
  for (const { kind, name, failure, thrown } of outcomes) {
    if (kind !== 'migration') context.onRun?.(kind, failure !== undefined)
    if (failure !== undefined) logFailure(context, { kind, name, failure, thrown })
  }
}
