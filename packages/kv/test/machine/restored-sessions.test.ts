// A session table that was restored from a snapshot makes the same decisions as the one that it was taken of, also
// at the limits: otherwise one replica applies a command that another one refuses.
import { expect, test } from 'vitest'
import { kvLimits } from '../../src/limits.ts'
import { sessionTable } from '../../src/machine/sessions.ts'

const answer = new Uint8Array(kvLimits.sessionBytesMax / 2 + 1)

test.each([1, 10, 40])('a table restored after %i commands keeps the same sessions', (before) => {
  const tables = [sessionTable()]
  for (let command = 0; command < 60; command++) {
    if (command === before) tables.push(sessionTable(tables[0]?.capture()))
    const [id, seq] = [1 + Math.floor(command / 3), 1 + (command % 3)]
    const states = tables.map((table) => {
      if (seq === 1) table.open(id, command)
      const { type } = table.admit(id, seq, 1, command)
      if (type === 'new') table.record(id, seq, answer)
      return { type, bytes: table.bytes, ids: table.capture().map((session) => session.id) }
    })
    expect(states.at(-1)).toEqual(states[0])
  }
  expect(tables[0]?.admit(1, 1, 1, 60).type).toBe('expired')
})
