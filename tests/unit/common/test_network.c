/* SPDX-License-Identifier: Apache-2.0 */
/* test_network.c - parsing and matching of IP addresses and networks. */
#include <arpa/inet.h>
#include <string.h>

#include "common/net/network.h"
#include "tests/unit/check.h"

static struct address read_address(const char *text)
{
    struct network network;

    assert_true(network_read(text, &network));
    assert_int_equal(network.bits, 128);
    return network.first;
}

static bool has(const char *network, const char *address)
{
    struct address of = read_address(address);
    struct network read;

    assert_true(network_read(network, &read));
    return network_has(&read, &of);
}

static void network__contains_the_addresses_with_its_prefix(void **state)
{
    (void)state;
    assert_true(has("10.1.0.0/16", "10.1.255.255"));
    assert_false(has("10.1.0.0/16", "10.2.0.0"));
    assert_true(has("10.1.2.3", "10.1.2.3"));
    assert_false(has("10.1.2.3", "10.1.2.2"));
    assert_true(has("172.16.0.0/12", "172.31.0.1"));
    assert_false(has("172.16.0.0/12", "172.32.0.1"));
    assert_true(has("fe80::/10", "febf::1"));
    assert_false(has("fe80::/10", "fec0::1"));
    assert_true(has("0.0.0.0/0", "1.2.3.4"));
    assert_false(has("0.0.0.0/0", "2a00::1"));
    assert_true(has("::/0", "1.2.3.4"));
    assert_true(has("::ffff:10.0.0.0/104", "10.2.3.4"));
}

static void network__with_invalid_text_is_rejected(void **state)
{
    static const char *const texts[] = {"",           "localhost",  "10.0.0",           "10.0.0.0/33",
                                        "10.0.0.0/",  "10.0.0.0/x", "::/129",           "10.0.0.0/-1",
                                        "010.0.0.1x", "[::1]",      "::ffff:10.0.0.0/8"};
    struct network           network;

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_false(network_read(texts[i], &network));
}

static void address__is_special_unless_it_is_public(void **state)
{
    static const char *const special[] = {"127.0.0.1",
                                          "10.0.0.1",
                                          "192.168.1.1",
                                          "169.254.169.254",
                                          "100.64.0.1",
                                          "0.0.0.0",
                                          "224.0.0.1",
                                          "255.255.255.255",
                                          "::1",
                                          "::",
                                          "fd00::1",
                                          "fe80::1",
                                          "64:ff9b::7f00:1",
                                          "2002:7f00:1::",
                                          "::ffff:127.0.0.1",
                                          "::127.0.0.1"};
    static const char *const common[] = {"1.1.1.1", "172.32.0.1", "2606:4700::1111", "::ffff:1.1.1.1"};

    (void)state;
    for (size_t i = 0; i < sizeof special / sizeof *special; i++) {
        struct address address = read_address(special[i]);

        assert_true(address_is_special(&address));
    }
    for (size_t i = 0; i < sizeof common / sizeof *common; i++) {
        struct address address = read_address(common[i]);

        assert_false(address_is_special(&address));
    }
}

static void address__of_a_socket_equals_the_parsed_one(void **state)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET};
    struct sockaddr    other = {.sa_family = AF_UNIX};
    struct address     address, expected = read_address("10.1.2.3");

    (void)state;
    assert_int_equal(inet_pton(AF_INET, "10.1.2.3", &v4.sin_addr), 1);
    assert_true(address_of((const struct sockaddr *)&v4, &address));
    assert_memory_equal(&address, &expected, sizeof address);
    assert_false(address_of(&other, &address));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(network__contains_the_addresses_with_its_prefix),
        cmocka_unit_test(network__with_invalid_text_is_rejected),
        cmocka_unit_test(address__is_special_unless_it_is_public),
        cmocka_unit_test(address__of_a_socket_equals_the_parsed_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
