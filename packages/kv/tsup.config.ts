import { defineConfig } from 'tsup'
import { packageBuild } from '../../tsup.base.ts'

export default defineConfig(
  packageBuild({
    index: 'src/index.ts',
    engine: 'src/engine/index.ts',
    internal: 'src/internal.ts',
  }),
)
