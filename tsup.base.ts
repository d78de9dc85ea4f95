// The one build configuration: every package bundles its own entry points to ESM with
// types and maps beside them, so that no two packages differ in how they are published.
import { resolve } from 'node:path'
import type { Options } from 'tsup'
import { manifestOf, writeDeclarations } from './scripts/build/declarations.mjs'
import { copyLuaEngine } from './scripts/build/lua-engine.mjs'
import { versionCheck } from './scripts/build/version-check.mjs'

/** A plugin that ships the Lua engine in `dist/lua`. */
export const luaEngine: NonNullable<Options['plugins']>[number] = {
  name: 'lua-engine',
  buildEnd: () => copyLuaEngine('dist'),
}

export function packageBuild(entry: Record<string, string>, overrides: Options = {}): Options {
  return {
    entry,
    format: ['esm'],
    target: 'es2023',
    platform: 'neutral',
    // `isolatedDeclarations` makes a type checker unnecessary here.
    onSuccess: async () => {
      const sources = Object.entries(entry).map(([name, file]) => [name, resolve(file)] as const)
      writeDeclarations(resolve('dist'), Object.fromEntries(sources), {})
    },
    banner: { js: versionCheck(manifestOf('.')) },
    sourcemap: true,
    splitting: true,
    treeshake: false,
    clean: true,
    ...overrides,
  }
}
