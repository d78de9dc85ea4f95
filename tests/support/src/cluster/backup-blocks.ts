// Decodes a backup for tests that inspect its structure.
import { readBlocks } from '../../../../packages/cluster/src/backup/format.ts'

/** All blocks of a backup, in order. */
export async function blocksOf(
  source: AsyncIterable<Uint8Array>,
): Promise<{ readonly type: string }[]> {
  const blocks = []
  for await (const block of readBlocks(source)) blocks.push(block)
  return blocks
}
