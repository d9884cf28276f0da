// The command line.
export function show() {}
