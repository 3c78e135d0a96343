// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

// TroubledToken can do what the issuer of a deployed stablecoin can: pause transfers, block senders, and keep a part of
// each transfer.
contract TroubledToken {
    bool public paused;
    uint256 public feeBps;
    mapping(address => bool) public listed;
    mapping(address => uint256) public balanceOf;

    event Transfer(address indexed from, address indexed to, uint256 value);

    function mint(address to, uint256 value) external {
        balanceOf[to] += value;
        emit Transfer(address(0), to, value);
    }

    function set(bool pause, uint256 bps) external {
        paused = pause;
        feeBps = bps;
    }

    function list(address who, bool on) external {
        listed[who] = on;
    }

    function transfer(address to, uint256 value) external {
        require(!paused && !listed[msg.sender]);
        uint256 fee = value * feeBps / 10000;
        balanceOf[msg.sender] -= value;
        balanceOf[to] += value - fee;
        emit Transfer(msg.sender, to, value - fee);
        if (fee > 0) {
            balanceOf[address(this)] += fee;
            emit Transfer(msg.sender, address(this), fee);
        }
    }
}

// Wallet accepts ether and emits an event for it, as multisignature wallets do.
contract Wallet {
    event Received(address indexed from, uint256 value);

    receive() external payable {
        emit Received(msg.sender, msg.value);
    }
}
