/**
 * Docker Desktop runs containers in a virtual machine, so clients on the host cannot reach a container's own address.
 * Their connections arrive through a published port, from a gateway address.
 */
import type { ReadFile } from './sources/config-entry.ts'

/** The default subnet between the host and the virtual machine. */
const VM_SUBNET = '192.168.65.'

/** The source addresses of clients on the host. Empty on other engines. */
export function dockerDesktopGateways(readFile: ReadFile): string[] {
  const read = (path: string): string => {
    try {
      return readFile(path)?.toString() ?? ''
    } catch {
      // A hardened runtime may hide these files; Docker Desktop does not.
      return ''
    }
  }
  const kernel = read('/proc/sys/kernel/osrelease')
  // WSL's kernel also hosts native engines, whose container addresses are reachable.
  const isDesktop =
    kernel.includes('linuxkit') ||
    (kernel.includes('microsoft') && read('/etc/resolv.conf').includes(VM_SUBNET))
  if (!isDesktop) return []
  const defaultRoutes = [...read('/proc/net/route').matchAll(/^\S+\t0{8}\t([0-9A-F]{8})/gm)]
  return [
    `${VM_SUBNET}1`,
    ...defaultRoutes.map(([, hex = '']) => Buffer.from(hex, 'hex').reverse().join('.')),
  ]
}
