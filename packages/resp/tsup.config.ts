import { defineConfig } from 'tsup'
import { luaEngine, packageBuild } from '../../tsup.base.ts'

export default defineConfig(
  packageBuild({ index: 'src/index.ts' }, { platform: 'node', plugins: [luaEngine] }),
)
