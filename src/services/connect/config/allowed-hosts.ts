/** Confines the servers that the HTTP sink calls, because a caller of the REST API writes its config. */

export const ALLOWED_HOSTS_KEY = 'http.sink.allowed.hosts'

/** An entry is `*`, or `HOST` or `*.DOMAIN` with an optional port. Names are compared as written, and not resolved. */
function allows(entry: string, { hostname, port, protocol }: URL): boolean {
  const [, host = '', allowedPort] = /^(.*?)(?::(\d+))?$/.exec(entry.toLowerCase()) ?? []
  const actualPort = port || (protocol === 'https:' ? '443' : '80')
  if (allowedPort !== undefined && allowedPort !== actualPort) return false
  return host === '*' || host === hostname || (host.startsWith('*.') && hostname.endsWith(host.slice(1)))
}

export function checkAllowedHost(text: string, allowed: readonly string[]): void {
  const url = new URL(text)
  if (allowed.some((entry) => allows(entry, url))) return
  throw new Error(
    `${url.host} is not among the worker's ${ALLOWED_HOSTS_KEY} (${allowed.join(', ') || 'none'})`,
  )
}
