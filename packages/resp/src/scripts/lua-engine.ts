// Finds the Lua engine. The build copies it to `dist/lua`; packages from a registry depend on it instead.
// A named import would collide with the `createRequire` in the banner of many bundles.
import nodeModule from 'node:module'

const COPY = './lua/index.node.cjs'
const DEPENDENCY = 'lua-redis-wasm'

/** The name of `quorate` in a registry. Only the build of that package defines it. */
declare const QUORATE_REGISTRY_NAME: string

const resolve = (name: string, from: string = import.meta.url): string =>
  nodeModule.createRequire(from).resolve(name)

/** An application's bundle uses the engine of an installed package, whose version is pinned. */
const PACKAGES: readonly (() => string)[] = [
  () => resolve(QUORATE_REGISTRY_NAME),
  () => resolve('quorate'),
  () => resolve('@quorate/resp'),
]

const PLACES: readonly (() => string)[] = [
  () => resolve(COPY),
  ...PACKAGES.flatMap((main) => [() => resolve(COPY, main()), () => resolve(DEPENDENCY, main())]),
  () => resolve(DEPENDENCY),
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
