// A process can load several copies of a package: `quorate` beside a single package, or after a hot reload.

/** Returns the state that all copies of a package share under `name`, and creates it on first use. */
export function sharedState<T extends object>(name: string, create: () => T): T {
  // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
  const states = globalThis as unknown as Record<symbol, T | undefined>
  return (states[Symbol.for(`@quorate/${name}`)] ??= create())
}
