// The spelling of hosts, endpoints and the paths of Unix sockets.

/** Removes the brackets of an IPv6 address, which the functions of the system do not take. */
export const bareHost = (host: string): string => /^\[(.*:.*)\]$/.exec(host)?.[1] ?? host

/** Whether the host stands for all addresses of the machine. */
export const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::'

export interface Endpoint {
  readonly host: string
  readonly port: number
  /** The path of a Unix socket, which is used instead of the host and the port. */
  readonly socket?: string | undefined
}

export const endpointText = ({ host, port, socket }: Endpoint): string =>
  socket ?? `${host.includes(':') ? `[${bareHost(host)}]` : host}:${port}`

/** The options for `connect` of `node:net`. Node.js would take a path such as `9000` for a port. */
export function connectOptionsOf({ host, port, socket }: Endpoint): { path: string } | { host: string; port: number } {
  if (socket === undefined) return { host: bareHost(host), port }
  return { path: /[/\\]/.test(socket) ? socket : `./${socket}` }
}

const pathBytesMax = process.platform === 'win32' ? 256 : process.platform === 'linux' ? 107 : 103

/** Why the path cannot be that of a socket. Some versions of Node.js would cut a long one, and use another file. */
export function socketPathFault(path: string): string | undefined {
  if (path === '' || path.includes('\0')) return 'The path of a socket must not be empty or contain a zero byte.'
  const bytes = Buffer.byteLength(path)
  if (bytes <= pathBytesMax) return undefined
  return `The path of the socket ${path} has ${bytes} bytes, and the system allows ${pathBytesMax}. Choose a shorter one.`
}
