// The `prepare` script builds the package for an installation from git. `npx quorate` in a clone runs it too, perhaps
// before the build tools are installed. A failure there would leave npx's cache entry for the clone permanently broken.
try {
  const { bundle } = await import('./build/bundle.mjs')
  await bundle()
} catch (error) {
  // The command itself reports a missing build.
  if (process.env['npm_command'] !== 'exec') throw error
}
