// Where the project is published from. The root's package.json has the address of the repository, and every
// package repeats what follows from it, since a registry shows it and checks the provenance by it.
/**
 * What the package.json of a package says about its repository.
 * @param {string | undefined} address such as `https://github.com/OWNER/NAME`; `undefined`: none is known
 * @param {string} folder of the package, below `packages`
 */
export function addressesOf(address, folder) {
  if (address === undefined) return { repository: undefined, homepage: undefined, bugs: undefined }
  const directory = `packages/${folder}`
  return {
    repository: { type: 'git', url: `git+${address}.git`, directory },
    homepage: `${address}/tree/main/${directory}#readme`,
    bugs: `${address}/issues`,
  }
}
