// Converts the records of a host, and kills its process before a given durable step: DATA, 'disk' or 'memory', STEP.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { ClassicLevel } from 'classic-level'
import { notesOf } from './notes.mjs'

const [data, records, step] = process.argv.slice(2)
let stepsLeft = Number(step)

function countCalls(object, names) {
  for (const name of names) {
    const original = object[name]
    object[name] = function (...given) {
      if (stepsLeft-- === 0) process.kill(process.pid, 'SIGKILL')
      return original.apply(this, given)
    }
  }
}

countCalls(fs, ['fsyncSync', 'fdatasyncSync', 'renameSync', 'unlinkSync'])
countCalls(fs.promises, ['rename', 'rm'])
countCalls(ClassicLevel.prototype, ['open', 'batch', 'clear', 'close'])
syncBuiltinESMExports()

const quorate = await import('quorate')
const notes = notesOf(quorate)
const store = await quorate.openStore({ data, records, stores: [notes] })
for await (const _ of store.use(notes).each({ timeoutMs: 120_000 }).read());
process.exit(0)
