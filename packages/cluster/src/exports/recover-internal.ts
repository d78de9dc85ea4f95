// Exports for other packages.
export {}
