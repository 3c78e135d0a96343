// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

// TestToken is an ordinary token, whose transfer returns true. It stands in for USDC on the testnet's rollups, and for
// tokens that are not listed. Only its deployer may mint.
contract TestToken {
    string public symbol;
    uint8 public immutable decimals;
    address private immutable owner = msg.sender;
    mapping(address => uint256) public balanceOf;

    event Transfer(address indexed from, address indexed to, uint256 value);

    constructor(string memory symbol_, uint8 decimals_) {
        symbol = symbol_;
        decimals = decimals_;
    }

    function mint(address to, uint256 value) external {
        require(msg.sender == owner);
        balanceOf[to] += value;
        emit Transfer(address(0), to, value);
    }

    function transfer(address to, uint256 value) external returns (bool) {
        move(msg.sender, to, value);
        return true;
    }

    function move(address from, address to, uint256 value) internal {
        balanceOf[from] -= value;
        balanceOf[to] += value;
        emit Transfer(from, to, value);
    }
}
