// The route: what the page shows. It is kept in the fragment of the URL, such as #keys?space=2&search=user:*, so that
// reload, Back and bookmarks work, and so that it never reaches the server or a proxy's log.

/** `view` and the parameters of the fragment, all as texts. */
export function currentRoute() {
  const [, view, query] = /^#?([^?]*)\??(.*)$/s.exec(location.hash)
  return { ...Object.fromEntries(new URLSearchParams(query)), view }
}

/** The fragment of the current route with some changes. A parameter that is undefined is left out. */
export function linkTo(changes) {
  const { view, ...parameters } = { ...currentRoute(), ...changes }
  const query = String(new URLSearchParams(Object.entries(parameters).filter(([, value]) => value !== undefined)))
  return `#${view}${query && '?'}${query.replaceAll('%3A', ':')}`
}

export function go(changes) {
  location.hash = linkTo(changes)
}
