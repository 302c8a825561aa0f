/** The version in package.json, which the client announces and a node logs and exports. */
export const SOFTWARE_VERSION = '0.9.0'
