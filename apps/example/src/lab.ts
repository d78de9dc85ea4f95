// Serves the lab, whose lessons the page links to. The first request builds it.
import { execFile } from 'node:child_process'
import { promises as fs } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

const TYPES = { html: 'text/html; charset=utf-8', js: 'text/javascript', css: 'text/css' }
const folder = join(import.meta.dirname, 'lab')
const builder = join(import.meta.dirname, '../../lab/build.mjs')
let building: Promise<unknown> | undefined

/** Resolves with `undefined` if the lab has no such file. */
export async function labFile(name: string): Promise<{ type: string; text: string } | undefined> {
  const extension = /^[\w.-]+\.(html|js|css)$/.exec(name)?.[1]
  if (extension === undefined) return undefined
  building ??= promisify(execFile)(process.execPath, [builder, folder]).catch((error) => {
    building = undefined
    throw error
  })
  await building
  return fs.readFile(join(folder, name), 'utf8').then(
    (text) => ({ type: TYPES[extension as keyof typeof TYPES], text }),
    () => undefined,
  )
}
