// Finds the Lua engine, which the build copies to `dist/lua`.
// A named import would collide with the `createRequire` in the banner of many bundles.
import nodeModule from 'node:module'
import { join } from 'node:path'

const ENGINE = './lua/index.node.cjs'

const resolve = (name: string): string => nodeModule.createRequire(import.meta.url).resolve(name)

const PLACES: readonly (() => string)[] = [
  () => resolve(ENGINE),
  // The sources use the development dependency.
  () => resolve('lua-redis-wasm'),
  // An application's bundle uses the copy in the installed package.
  () => resolve(join(resolve('quorate'), '..', ENGINE)),
  () => resolve(join(resolve('@quorate/resp'), '..', ENGINE)),
]

/** The engine's main file. Only a bundle that is deployed without its packages has none. */
export function findEngine(): string | undefined {
  for (const place of PLACES) {
    try {
      return place()
    } catch {
      continue
    }
  }
  return undefined
}
