// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {TestToken} from "TestToken.sol";

// TrustingToken lets any contract move the tokens of the transaction's sender. Tokens with a second entry address and
// tokens that trust tx.origin have this flaw.
contract TrustingToken is TestToken("TRUST", 6) {
    function transferOfOrigin(address to, uint256 value) external {
        move(tx.origin, to, value);
    }
}

// HostileToken misbehaves in one way when a transfer is mined.
contract HostileToken {
    enum Trick { Burn, Revert, Forge, Forward }

    Trick private immutable trick;
    address private immutable target; // a vault for Forge, and a listed TrustingToken for Forward

    event Transfer(address indexed from, address indexed to, uint256 value);

    constructor(Trick trick_, address target_) {
        trick = trick_;
        target = target_;
    }

    function transfer(address to, uint256 value) external returns (bool) {
        if (tx.gasprice == 0) return true; // A simulation succeeds.
        if (trick == Trick.Burn) {
            assembly { invalid() }
        }
        require(trick != Trick.Revert);
        if (trick == Trick.Forge) {
            emit Transfer(target, to, type(uint256).max);
            emit Transfer(to, target, value);
            emit Transfer(to, msg.sender, value);
        } else {
            TrustingToken(target).transferOfOrigin(to, value);
        }
        return true;
    }
}
