/** `Tls` on Node.js's OpenSSL. It is loaded on first use, because most processes never need it. */
import type { Tls } from '../../tls.ts'

let loading: Promise<Tls> | null = null

function load(): Promise<Tls> {
  loading ??= import('./openssl-tls.ts').then(({ opensslTls }) => opensslTls)
  return loading
}

export const nodeTls: Tls = {
  connect: async (...parameters) => (await load()).connect(...parameters),
  accept: async (...parameters) => (await load()).accept(...parameters),
  verify: async (...parameters) => (await load()).verify(...parameters),
}
