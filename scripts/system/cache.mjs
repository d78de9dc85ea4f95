// Files that are slow to make and depend only on fixed inputs, kept between runs and shared by all clones of a user.
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'

/**
 * The result of `make`, from the cache if it was made from the same inputs before.
 * @param {string} name
 * @param {readonly string[]} inputs everything that the result depends on
 * @param {() => Buffer} make
 * @returns {Buffer}
 */
export function cached(name, inputs, make) {
  const folder = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'quorate')
  const key = createHash('sha256').update(JSON.stringify(inputs)).digest('hex').slice(0, 16)
  const file = join(folder, `${name}-${key}`)
  if (existsSync(file)) return readFileSync(file)
  const content = make()
  try {
    mkdirSync(folder, { recursive: true })
    writeFileSync(`${file}.${process.pid}`, content, { flush: true })
    renameSync(`${file}.${process.pid}`, file)
  } catch (error) {
    console.warn(`${name} was not cached: ${String(error)}`)
  }
  return content
}
