export { type Derived, depositAddress, deriveAddress, type Purpose } from './derive.js'
export { type Proven, proof, verifyProof } from './proof.js'
export { repin } from './rotation.js'
