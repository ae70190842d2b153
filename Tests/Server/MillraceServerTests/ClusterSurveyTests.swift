import MillraceBasics
import Testing

@testable import MillraceServer

/// What a node must have heard before it helps to form a cluster.
struct ClusterSurveyTests {
    private let name = Address(host: "nodes", port: 7)
    private let first = Address(host: "10.0.0.1", port: 7)
    private let second = Address(host: "10.0.0.2", port: 7)
    private let ipv6 = Address(host: "fd00::1", port: 7)

    @Test func everyAddressMustSayThatItHasNoCluster() {
        var survey = ClusterSurvey(names: [(name, [first, second])], answers: [first: false])
        #expect(survey.objection?.contains("No answer yet from 10.0.0.2:7:") == true)
        survey.answers[second] = true
        #expect(survey.objection?.contains("the node at 10.0.0.2:7 belongs to a cluster") == true)
        survey.answers[second] = false
        #expect(survey.objection == nil)
    }

    @Test func aNodeThatIsNotListedCountsToo() {
        #expect(ClusterSurvey().objection == nil)
        #expect(ClusterSurvey(nodesWithCluster: [NodeID(4)]).objection?.contains("node 4 belongs to a cluster") == true)
    }

    @Test func theListAndAllItsNamesMustBeKnown() {
        #expect(ClusterSurvey(names: []).objection != nil)
        let survey = ClusterSurvey(names: [(first, [first]), (name, [])], answers: [first: false])
        #expect(survey.objection?.contains("No answer yet from nodes:7:") == true)
    }

    @Test func oneKindOfAddressIsEnoughForOneName() {
        #expect(ClusterSurvey(names: [(name, [first, ipv6])]).objection != nil)
        #expect(ClusterSurvey(names: [(name, [first, ipv6])], answers: [first: false]).objection == nil)
        #expect(ClusterSurvey(names: [(first, [first]), (ipv6, [ipv6])], answers: [first: false]).objection != nil)
    }
}
