// The view of keys.
export function show() {}
