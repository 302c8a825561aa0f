/**
 * The `listen` options for a configured host.
 *
 * Without a host, Node.js binds all interfaces and falls back to IPv4. An explicit `::` would fail on a
 * machine without IPv6.
 */
export function listeningInterface(host: string): { readonly host?: string } {
  return host === '' || host === '::' ? {} : { host }
}
