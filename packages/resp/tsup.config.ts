import { defineConfig } from 'tsup'
import { copyLuaEngine } from '../../scripts/lua-engine.mjs'
import { packageBuild } from '../../tsup.base.ts'

export default defineConfig(
  packageBuild(
    { index: 'src/index.ts' },
    { platform: 'node', plugins: [{ name: 'lua-engine', buildEnd: () => copyLuaEngine('dist') }] },
  ),
)
