// The code at the top of every built module that warns about mixed versions in one program. It is part of each
// module, not an import, because bundlers drop unused imports of packages with `"sideEffects": false`.

/**
 * Returns the banner for a package's modules. All releases share the symbol and its map from version to
 * package name, so neither may change.
 * @param {{ name: string, version: string }} manifest
 */
export function versionCheck({ name, version }) {
  return `((name, version) => {
  const loaded = globalThis[Symbol.for("@quorate/versions")] ??= new Map();
  if (loaded.has(version)) return;
  const first = loaded.entries().next().value;
  loaded.set(version, name);
  if (!first) return;
  const text = first[1] + " " + first[0] + " and " + name + " " + version + " are loaded in one program and may not work together. " +
    "Install the same version of quorate and every @quorate/* package; 'npm ls --all' shows what is installed.";
  if (globalThis.process?.emitWarning) globalThis.process.emitWarning(text, { code: "QUORATE_MIXED_VERSIONS" });
  else console.warn(text);
})(${JSON.stringify(name)}, ${JSON.stringify(version)});`
}
