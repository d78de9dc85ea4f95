// The recorded groups that began on host a alone, and now have only b and c.
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { expect } from 'vitest'
import { IDS, countOf, counterOn } from './recording.ts'
import type { Recording } from './recording.ts'

/** Host a returns on an empty disk. It must learn from the others that it has left, and can then be added again. */
export async function expectFormerMember(
  recording: Recording,
  member: Awaited<ReturnType<typeof counterOn>>,
): Promise<void> {
  expect(await countOf(member)).toBe(42)
  const host = await recording.host('a', recording.newPath(), IDS, { bootstrap: false })
  const returned = await counterOn(host, ['a'])
  await eventually(() => host.health().pendingGroups?.[0]?.state === 'not-member')
  await member.addMember('a', recording.address('a'), PATIENT)
  expect(await returned.with(PATIENT).add(1)).toBe(43)
}
