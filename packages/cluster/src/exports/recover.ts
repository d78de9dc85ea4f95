// Public exports.
export {}
