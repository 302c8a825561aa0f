/** Custom assigners import this file. */
const { MemberAssignment, MemberMetadata } = require('../../dist/api.js').AssignerProtocol

module.exports = { MemberAssignment, MemberMetadata }
