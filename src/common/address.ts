/** `host:port`, with an IPv6 address in brackets. */
export function formatAddress({ host, port }: { readonly host: string; readonly port: number }): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

const PORT_MAX = 65_535
const HOST_AND_PORT = /^(?:\[([0-9a-f:.]+(?:%[\w.-]+)?)\]|([^:[\]/@\s]*)):(\d{1,5})$/i

/** The inverse of `formatAddress`. The host may be empty, as for a listener on all addresses. Null if the text is no such address. */
export function splitAddress(text: string): { host: string; port: number } | null {
  const match = HOST_AND_PORT.exec(text)
  const port = Number(match?.[3])
  return match !== null && port <= PORT_MAX ? { host: match[1] ?? match[2] ?? '', port } : null
}

/** `host` may be a URL's, which has an IPv6 address in brackets. */
export function isLoopback(host: string): boolean {
  return /^(localhost|::1|\[::1\]|127(\.(25[0-5]|2[0-4]\d|1?\d?\d)){3})$/i.test(host)
}
